// The makers' client for Go against the server at the first argument. It checks what it expects,
// and prints all that it sees. clients_test.py compares that between nats-server and a gateway.
package main

import (
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/nats-io/nats.go"
)

const patience = time.Minute

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func see(what string, expected string, seen ...any) {
	text := fmt.Sprint(seen)
	fmt.Println(what, text)
	if text != "["+expected+"]" {
		panic(what + ": expected " + expected)
	}
}

func core(nc *nats.Conn) {
	must(nc.QueueSubscribe("go.echo.*", "q", func(m *nats.Msg) {
		check(m.RespondMsg(&nats.Msg{Header: m.Header, Data: []byte(m.Subject)}))
	}))
	asked := &nats.Msg{Subject: "go.echo.x", Header: nats.Header{"K": {"v"}}}
	reply := must(nc.RequestMsg(asked, patience))
	see("reply", "go.echo.x v", string(reply.Data), reply.Header.Get("K"))
	_, err := nc.Request("go.nobody", nil, patience)
	see("no responders", "true", errors.Is(err, nats.ErrNoResponders))
}

// More than a window of flow control, and than the gateway keeps in memory.
func manyMessages(js nats.JetStreamContext) {
	const count = 3000
	must(js.AddStream(&nats.StreamConfig{Name: "BULK", Subjects: []string{"bulk"}}))
	var last nats.PubAckFuture
	for i := 0; i < count; i++ {
		last = must(js.PublishAsync("bulk", make([]byte, 2048)))
	}
	see("last", "3000", (<-last.Ok()).Sequence)
	ordered := must(js.SubscribeSync("bulk", nats.OrderedConsumer()))
	inOrder := 0
	for i := uint64(1); i <= count; i++ {
		meta := must(must(ordered.NextMsg(patience)).Metadata())
		if meta.Sequence.Stream == i && meta.NumPending == count-i {
			inOrder++
		}
	}
	see("in order", "3000", inOrder)
	check(ordered.Unsubscribe())
	pulled := must(js.PullSubscribe("bulk", "puller"))
	for taken := 0; taken < count; {
		for _, m := range must(pulled.Fetch(500, nats.MaxWait(patience))) {
			if taken++; taken%500 == 0 {
				check(m.AckSync(nats.AckWait(patience)))
			} else {
				check(m.Ack())
			}
		}
	}
	info := must(pulled.ConsumerInfo())
	see("pulled", "3000 0 0", info.AckFloor.Stream, info.NumAckPending, info.NumPending)
	_, err := pulled.Fetch(5, nats.MaxWait(300*time.Millisecond))
	see("no more", "true", err != nil)
	see("first", "2048", len(must(js.GetMsg("BULK", 1)).Data))
	check(js.DeleteStream("BULK"))
}

func redelivery(js nats.JetStreamContext) {
	must(js.AddStream(&nats.StreamConfig{Name: "TASKS", Subjects: []string{"tasks.*"}}))
	sub := must(js.QueueSubscribeSync("tasks.*", "team", nats.MaxDeliver(3)))
	must(js.Publish("tasks.a", []byte("a")))
	for attempt := 1; attempt <= 3; attempt++ {
		m := must(sub.NextMsg(patience))
		see("attempt", fmt.Sprint("a ", attempt), string(m.Data), must(m.Metadata()).NumDelivered)
		check(m.InProgress())
		check(m.NakWithDelay(20 * time.Millisecond))
	}
	_, err := js.Publish("tasks.b", nil, nats.ExpectLastSequence(7))
	see("unexpected", "nats: wrong last sequence: 1", err)
	must(js.Publish("tasks.b", []byte("b"), nats.ExpectLastSequence(1)))
	see("given up", "b", string(must(sub.NextMsg(patience)).Data))
	_, err = js.StreamInfo("NONE")
	see("missing", "true", errors.Is(err, nats.ErrStreamNotFound))
	see("names", "TASKS team", <-js.StreamNames(), <-js.ConsumerNames("TASKS"))
	see("account", "1", must(js.AccountInfo()).Streams)
	check(js.DeleteStream("TASKS"))
}

func keyValue(js nats.JetStreamContext) {
	kv := must(js.CreateKeyValue(&nats.KeyValueConfig{Bucket: "settings"}))
	revision := must(kv.Create("size", []byte("1")))
	must(kv.Update("size", []byte("2"), revision))
	_, err := kv.Update("size", []byte("3"), revision)
	see("stale", "true 2", err != nil, string(must(kv.Get("size")).Value()))
	watch := must(kv.WatchAll())
	see("watched", "2 true", string((<-watch.Updates()).Value()), <-watch.Updates() == nil)
	must(kv.PutString("name", "n"))
	check(kv.Delete("size"))
	see("changes", "name KeyValueDeleteOp", (<-watch.Updates()).Key(),
		(<-watch.Updates()).Operation())
	_, err = kv.Get("size")
	see("deleted", "true [name]", errors.Is(err, nats.ErrKeyNotFound), must(kv.Keys()))
	check(kv.PurgeDeletes(nats.DeleteMarkersOlderThan(-1)))
	see("purged", "1", must(kv.Status()).Values())
	check(js.DeleteKeyValue("settings"))
}

func main() {
	nc := must(nats.Connect(os.Args[1], nats.Timeout(patience)))
	js := must(nc.JetStream(nats.MaxWait(patience)))
	core(nc)
	manyMessages(js)
	redelivery(js)
	keyValue(js)
}
