"""nats_ping.py HOST DIRECTORY/NAME: greets a gateway, and prints when its certificate ends."""
import os
import socket
import ssl
import sys

host, identity = sys.argv[1:]
context = ssl.create_default_context(cafile=f"{os.path.dirname(identity)}/ca.pem")
context.verify_flags |= ssl.VERIFY_X509_STRICT
context.load_cert_chain(f"{identity}.pem", f"{identity}.key")
with socket.create_connection((host, 4222), timeout=30) as plain:
    assert plain.recv(65536).startswith(b"INFO ")
    with context.wrap_socket(plain, server_hostname=host) as tls:
        tls.sendall(b'CONNECT {"verbose":false}\r\nPING\r\n')
        reply = next(line for line in tls.makefile() if not line.startswith("INFO"))
        assert reply.startswith("PONG"), reply
        print(ssl.cert_time_to_seconds(tls.getpeercert()["notAfter"]))
