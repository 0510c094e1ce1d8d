"""What a scenario works with: it boots guests, and runs cases that pass or fail one by one."""
import contextlib
import pathlib
import re
import time
import traceback

from machine import Guest


class Rig:
    def __init__(self, folder, scratch=None, image=None, packages=None, only="", released=None):
        """`folder` keeps the logs and the results. `only` is a pattern for the cases to run."""
        self.folder, self.scratch, self.image, self.packages = folder, scratch, image, packages
        self.only, self.released = only, released  # the packages of the latest release
        self.guests = []
        folder.mkdir(parents=True)

    def boot(self, cards, **options):
        # Otherwise the bridges would send packets of their own.
        with contextlib.suppress(FileNotFoundError):
            pathlib.Path("/proc/sys/net/ipv6/conf/default/disable_ipv6").write_text("1")
        self.guests.append(Guest(self, len(self.guests) + 1, cards, **options))
        return self.guests[-1]

    def case(self, function, *arguments, label=""):
        """Returns false if it has failed."""
        name = f"{label}: " * bool(label) + function.__name__.replace("_", " ")
        if not re.search(self.only, name):
            return True
        began = time.monotonic()
        with self.catching(name):
            function(*arguments)
            self._report("ok", f"{name} ({time.monotonic() - began:.0f} s)")
            return True
        return False

    @contextlib.contextmanager
    def catching(self, name):
        try:
            yield
        except Exception:
            self._report("FAILED", name, traceback.format_exc())
            for guest in self.guests:  # for commands.log
                with contextlib.suppress(Exception):
                    guest.run("journalctl -b -n 200 -o short-monotonic", seconds=30)

    def _report(self, verdict, name, details=""):
        line = f"{verdict:6} {self.folder.name}: {name}\n"
        print(line + details, end="", flush=True)
        with open(self.folder / "results", "a") as results:
            results.write(line)
