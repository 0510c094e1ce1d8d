// Four agents by the official SDK, one for each pair of transport and way of the protocol. Three of
// them share a job, and the fourth watches. Each does only what the results before have told it.
//
//   node meeting.mjs URL URL COMMAND...    two servers that listen, and how to start another one
import assert from "node:assert/strict";
import * as stateless from "@modelcontextprotocol/client";
import * as statelessStdio from "@modelcontextprotocol/client/stdio";
import { Client } from "@modelcontextprotocol/sdk/client/index.js";
import { StdioClientTransport } from "@modelcontextprotocol/sdk/client/stdio.js";
import { StreamableHTTPClientTransport } from "@modelcontextprotocol/sdk/client/streamableHttp.js";
import { ResourceUpdatedNotificationSchema } from "@modelcontextprotocol/sdk/types.js";

const [carolsUrl, davesUrl, command, ...args] = process.argv.slice(2);
const started = (name) => ({ command, args: [...args, "--agent", name], env: process.env });
const LONG = { wait_seconds: 50 };

async function connect(transport, isStateless) {
  const about = { name: "meeting", version: "1" };
  const client = isStateless
    ? new stateless.Client(about, { versionNegotiation: { mode: "auto" } })
    : new Client(about);
  await client.connect(transport);
  if (isStateless) assert.equal(client.getNegotiatedProtocolVersion(), "2026-07-28");
  assert.match(client.getInstructions(), /^You are the agent/);
  assert.equal((await client.listTools()).tools.length, 24);
  const call = (request, options) =>
    isStateless ? client.callTool(request, options) : client.callTool(request, undefined, options);
  return {
    client,
    async use(name, given = {}, options = {}) {
      const result = await call({ name, arguments: given }, options);
      const { text } = result.content[0];
      assert.ok(!result.isError || options.mayFail, text);
      return text;
    },
    // Returns when the server watches. Its `changed` is the promise of the first notification.
    async watch(uri) {
      let tell;
      const changed = new Promise((resolve) => (tell = resolve));
      client.setNotificationHandler(
        isStateless ? "notifications/resources/updated" : ResourceUpdatedNotificationSchema,
        (note) => tell(note.params.uri),
      );
      await (isStateless
        ? client.listen({ resourceSubscriptions: [uri] })
        : client.subscribeResource({ uri }));
      return { changed };
    },
  };
}

const all = await Promise.all([
  connect(new StdioClientTransport(started("alice")), false),
  connect(new statelessStdio.StdioClientTransport(started("bob")), true),
  connect(new stateless.StreamableHTTPClientTransport(new URL(carolsUrl)), true),
  connect(new StreamableHTTPClientTransport(new URL(davesUrl)), false),
]);
const [alice, bob, carol, dave] = all;
const foreign = (text) => [...text.matchAll(/^> (.*)$/gm)].map((line) => line[1]);
const next = (text, word) => text.match(new RegExp(`^Next: .*${word}=([^\\s;]+)`, "m"))[1];

// Each SDK cancels in its own way. The server then stops serving the queue.
for (const [index, agent] of all.entries()) {
  const queue = `idle${index}`;
  const isServed = async () => (await all[(index + 1) % 4].use("list_agents")).includes(queue);
  const abort = new AbortController();
  const options = { signal: abort.signal };
  const waiting = assert.rejects(agent.use("take_job", { queue, ...LONG }, options));
  while (!(await isServed()));
  abort.abort();
  await waiting;
  while (await isServed());
}
const watches = await Promise.all(all.map((agent) => agent.watch("ringroad://notes/total")));

// The job is to count the words of three chapters. Each worker adds its count to one note.
const CHAPTERS = ["a ring has slots", "a road has two busy lanes", "each lane has its keys"];
let holders = 0;
let allHold;
const eachHasOne = new Promise((resolve) => (allHold = resolve));

async function work(me) {
  const job = await me.use("take_job", { queue: "count", ...LONG });
  if (++holders === 3) allHold();
  await eachHasOne; // so that they do collide at the note
  const count = foreign(job)[0].split(" ").length;
  for (let note = await me.use("read_note", { name: "total" }); !note.startsWith("Written"); ) {
    const sum = String(Number(foreign(note)[0] ?? 0) + count);
    const change = { name: "total", text: sum, if_revision: Number(next(note, "if_revision")) };
    note = await me.use("write_note", change, { mayFail: true });
  }
  await me.use("publish", { topic: "progress", text: `${count} words`, keep: true });
  await me.use("finish_job", { id: next(job, "id"), text: String(count) });
}

async function invited(me) {
  const letter = await me.use("wait_for_messages", LONG);
  assert.match(letter, /^Letter from agent "alice":\n> please help with count$/m);
  await work(me);
}

async function lead() {
  const others = await alice.use("list_agents");
  for (const text of CHAPTERS) await alice.use("submit_job", { queue: "count", text });
  for (const to of ["bob", "carol"]) {
    assert.ok(others.includes(`Agent "${to}"`), others);
    await alice.use("send_letter", { to, text: "please help with count" });
  }
  await work(alice);
  let results = "";
  while (foreign(results).length < 3) results += await alice.use("wait_for_messages", LONG);
  for (const name of ["alice", "bob", "carol"]) assert.ok(results.includes(`agent "${name}"`));
  return foreign(results).reduce((sum, count) => sum + Number(count), 0);
}

const [total] = await Promise.all([lead(), invited(bob), invited(carol)]);
const asked = dave.use("call_agent", { to: "alice", text: "how many?", ...LONG });
const call = await alice.use("wait_for_messages", LONG);
await alice.use("answer_call", { id: next(call, "id"), text: String(total) });
console.log("alice says", ...foreign(await asked));

for (const [index, { client }] of all.entries()) {
  const uri = await watches[index].changed;
  assert.ok((await client.listResources()).resources.some((one) => one.uri === uri));
  assert.equal((await client.listResourceTemplates()).resourceTemplates.length, 2);
  console.log("the note says", ...foreign((await client.readResource({ uri })).contents[0].text));
}
const progress = await dave.client.readResource({ uri: "ringroad://topics/progress" });
console.log(foreign(progress.contents[0].text).sort().join(", "));
await dave.client.transport.terminateSession();
await Promise.all(all.map(({ client }) => client.close()));
