// Publishes into a stream and works it off, while cluster_test.py ends the gateway that it uses.
// It knows only the gateway at argv[2], and repeats a publication until that is acknowledged.
import assert from "node:assert/strict";
import { connect } from "@nats-io/transport-node";
import { jetstream, jetstreamManager } from "@nats-io/jetstream";

const [server, name] = process.argv.slice(2);
const nc = await connect({ servers: server, maxReconnectAttempts: -1, reconnectTimeWait: 100 });
const js = jetstream(nc, { timeout: 2000 });
async function insist(action) {
  for (;;) {
    try {
      return await action();
    } catch {
      await new Promise((go) => setTimeout(go, 50));
    }
  }
}
const jsm = await insist(() => jetstreamManager(nc));
await insist(() => jsm.streams.add({ name, subjects: [`${name}.*`] }));
await insist(() => jsm.consumers.add(name,
  { durable_name: "worker", ack_policy: "explicit", ack_wait: 1e9 }));
const worker = await insist(() => js.consumers.get(name, "worker"));
const seen = new Set();
await worker.consume({ expires: 2000, callback: (m) => (seen.add(m.string()), m.ack()) });

let count = 0;
for (let moved = 0; moved < 50; ) {
  const id = `${++count}`;
  const ack = await insist(() => js.publish(`${name}.x`, id, { msgID: id }));
  assert.equal(ack.seq, count, "each is kept once, and in order");
  if (count === 50) console.log("under way");
  if (nc.getServer() !== server) moved++;
}
await insist(() => assert.equal(seen.size, count));
await insist(async () => assert.equal((await worker.info()).ack_floor.stream_seq, count));
console.log(`all ${count} came, the last by ${nc.getServer()}`);
process.exit(0);
