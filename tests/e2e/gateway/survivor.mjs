// Uses a stream, a bucket with history and an object store with the clients' default options, while
// cluster_test.py kills its gateway, and then the node of its next one. Failed calls are repeated.
import assert from "node:assert/strict";
import { connect } from "@nats-io/transport-node";
import { jetstream, jetstreamManager } from "@nats-io/jetstream";
import { Kvm } from "@nats-io/kv";
import { Objm } from "@nats-io/obj";

const nc = await connect({ servers: process.argv[2] });
const js = jetstream(nc);
const pause = () => new Promise((go) => setTimeout(go, 50));
async function insist(action) {
  for (;; await pause()) {
    try {
      return await action();
    } catch (error) {
      console.log("again after", error.message);
    }
  }
}
const jsm = await insist(() => jetstreamManager(nc));
await insist(() => jsm.streams.add({ name: "ORDERS", subjects: ["orders.*"] }));
await insist(() => jsm.consumers.add("ORDERS", { durable_name: "worker", ack_policy: "explicit" }));
const bucket = await insist(() => new Kvm(js).create("notes", { history: 64 }));
const objects = await insist(() => new Objm(js).create("files"));
const worker = await insist(() => js.consumers.get("ORDERS", "worker"));

const confirmed = new Set(), forgotten = [];
await worker.consume({ callback(m) {
  if (confirmed.has(m.seq)) forgotten.push(m.seq);
  insist(() => nc.request(m.msg.reply, "+ACK")).then(() => confirmed.add(m.seq));
} });

const blob = (i) => Buffer.alloc(300_000, `object ${i}`);
const key = (i) => `key${Math.floor(i / 10)}`;
const sequences = [], revisions = [], digests = [];
let isOver = false;
async function repeat(results, action) {
  while (!isOver) results.push(await insist(() => action(results.length)));
}
const writers = Promise.all([
  repeat(sequences, async (i) => (await js.publish("orders.x", `${i}`, { msgID: `${i}` })).seq),
  repeat(revisions, (i) => bucket.put(key(i), `${i}`)),
  repeat(digests, async (i) => (await objects.putBlob({ name: `${i}` }, blob(i))).digest)]);

for (let phase = 1, port; phase <= 3; phase++) {
  while (nc.info?.port === port || !nc.info) await pause();
  const goals = [[sequences, 30], [revisions, 30], [digests, 3]].map(([all, n]) => [all, all.length + n]);
  while (goals.some(([all, goal]) => all.length < goal)) await pause();
  console.log(`phase ${phase} at ${(port = nc.info.port)}`);
}
isOver = true;
await writers;

assert.deepEqual(sequences, sequences.map((_, i) => i + 1), "each is stored once, and in order");
assert.equal((await insist(() => jsm.streams.info("ORDERS"))).state.messages, sequences.length);
const history = new Map();
for await (const entry of await insist(() => bucket.history())) {
  history.set(entry.revision, entry.string());
}
revisions.forEach((revision, i) => assert.equal(history.get(revision), `${i}`));
for (const i of digests.keys()) assert(blob(i).equals(await insist(() => objects.getBlob(`${i}`))));
while (confirmed.size < sequences.length) await pause();
const info = await insist(() => worker.info());
assert.deepEqual([forgotten, info.num_ack_pending, info.num_pending], [[], 0, 0]);
console.log(`${sequences.length} messages, ${revisions.length} values, ${digests.length} objects`);
process.exit(0);
