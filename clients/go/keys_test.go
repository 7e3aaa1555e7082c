package andyx_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"runtime"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	flatbuffers "github.com/google/flatbuffers/go"

	andyx "github.com/andyx/andyx/clients/go"
	"github.com/andyx/andyx/clients/go/internal/protocol"
	"github.com/andyx/andyx/clients/go/internal/wire"
)

func createIndexedTopic(t *testing.T, client *andyx.Client, partitions uint32) {
	t.Helper()
	topic := must(client.Admin().CreateTopic(within(t, patience), t.Name(), andyx.TopicSpec{Partitions: partitions}))(t)
	must(client.Admin().Scopes().SetSettings(within(t, patience), topic.Topic, []andyx.Setting{{Key: "key-index", Value: "true"}}))(t)
}

func wantError(t *testing.T, err error, code andyx.Code, maybeStored bool) *andyx.Error {
	t.Helper()
	var failed *andyx.Error
	if !errors.As(err, &failed) || failed.Code != code || failed.MaybeStored != maybeStored {
		t.Fatalf("got %#v, want %v with MaybeStored %v", err, code, maybeStored)
	}
	return failed
}

func historyOf(t *testing.T, keys *andyx.Keys, key string) []string {
	t.Helper()
	var values []string
	err := keys.History(within(t, patience), key, 0, func(entry *andyx.KeyEntry) bool {
		values = append(values, string(entry.Payload))
		return true
	})
	if err != nil {
		t.Fatal(err)
	}
	return values
}

func TestAnOffsetOfAnotherHistoryFailsTheCondition(t *testing.T) {
	client, ctx := connect(t, andyx.ClientOptions{}), within(t, patience)
	createIndexedTopic(t, client, 1)
	keys := client.Keys(t.Name())
	written := must(keys.Put(ctx, "k", []byte("1")))(t)
	if entry := must(keys.Get(ctx, "k"))(t); entry.History == 0 || entry.History != written.History {
		t.Fatalf("the entry has the history %d, and its write %d", entry.History, written.History)
	}
	writes := []andyx.KeyWrite{{Message: andyx.OutMessage{Key: []byte("k")}, If: andyx.IfOffset(written.Offset)}}
	_, err := keys.Write(ctx, writes, andyx.KeyWriteOptions{IfHistory: written.History + 1})
	_ = wantError(t, err, andyx.ErrConditionFailed, false)
	must(keys.Write(ctx, writes, andyx.KeyWriteOptions{IfHistory: written.History}))(t)
}

// startProxy returns the port of a proxy of the shared server. The function forwards a request or a response by
// writing it to the other side, and closes the connection by returning false.
func startProxy(t *testing.T, handle func(frame []byte, from, to io.Writer) bool) int {
	listener := must(net.Listen("tcp", "127.0.0.1:0"))(t)
	t.Cleanup(func() { _ = listener.Close() })
	forward := func(to, from net.Conn) {
		defer to.Close()
		defer from.Close()
		for frame, err := readFrame(from); err == nil && handle(frame, from, to); {
			frame, err = readFrame(from)
		}
	}
	go func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			if server, err := net.Dial("tcp", shared.address); err == nil {
				go forward(server, client)
				go forward(client, server)
			}
		}
	}()
	return listener.Addr().(*net.TCPAddr).Port
}

func bodyOf(frame []byte) (kind protocol.Body, body flatbuffers.Table) {
	root := protocol.GetRootAsFrame(frame[4:], 0)
	root.Body(&body)
	return root.BodyType(), body
}

// connectIntercepted returns a client of the shared server whose requests and responses pass through a function.
// If that returns false, the frame is dropped and the connection is closed. The function can change the frame.
func connectIntercepted(t *testing.T, passes func(protocol.Body, flatbuffers.Table) bool) *andyx.Client {
	port := startProxy(t, func(frame []byte, _, to io.Writer) bool {
		if !passes(bodyOf(frame)) {
			return false
		}
		_, _ = to.Write(frame)
		return true
	})
	return connect(t, andyx.ClientOptions{Servers: []string{fmt.Sprint("127.0.0.1:", port)}, FrontDoor: true})
}

func TestConcurrentUpdatesLoseNothing(t *testing.T) {
	client, ctx := connect(t, andyx.ClientOptions{}), within(t, patience)
	createIndexedTopic(t, client, 3)
	keys := client.Keys(t.Name())
	var group sync.WaitGroup
	for worker := range 16 {
		group.Add(1)
		go func() {
			defer group.Done()
			for range 5 {
				_, err := keys.Update(ctx, fmt.Sprint(worker%4), func(current *andyx.KeyEntry) ([]byte, error) {
					count, _ := strconv.Atoi(string(current.Payload))
					return []byte(strconv.Itoa(count + 1)), nil
				})
				if err != nil {
					t.Error(err)
				}
			}
		}()
	}
	group.Wait()
	for key := range 4 {
		if value := must(keys.Get(ctx, fmt.Sprint(key)))(t).Payload; string(value) != "20" {
			t.Errorf("counter %d is %s", key, value)
		}
	}
}

func TestTheKeysOfTopicsThatAreNoLongerUsedAreFreed(t *testing.T) {
	client := connect(t, andyx.ClientOptions{})
	createIndexedTopic(t, client, 1)
	var isFreed atomic.Bool
	func() {
		keys := client.Keys(t.Name())
		runtime.SetFinalizer(keys, func(*andyx.Keys) { isFreed.Store(true) })
		must(keys.Put(within(t, patience), "k", []byte("1")))(t)
		for i := range 2000 {
			client.Keys("other-" + strconv.Itoa(i))
		}
		must(keys.Put(within(t, patience), "k", []byte("2")))(t)
	}()
	for ctx := within(t, patience); !isFreed.Load(); runtime.GC() {
		if ctx.Err() != nil {
			t.Fatal("the client still refers to the keys")
		}
	}
	if got := historyOf(t, client.Keys(t.Name()), "k"); !slices.Equal(got, []string{"1", "2"}) {
		t.Fatalf("got the history %v", got)
	}
}

func TestALongHistoryIsComplete(t *testing.T) {
	client, ctx := connect(t, andyx.ClientOptions{}), within(t, patience)
	createIndexedTopic(t, client, 1)
	var messages []andyx.KeyWrite
	var want []string
	for i := range 1100 {
		want = append(want, strconv.Itoa(i))
		messages = append(messages, andyx.KeyWrite{Message: andyx.OutMessage{Key: []byte("k"), Payload: []byte(want[i])}})
	}
	must(client.Keys(t.Name()).Write(ctx, messages, andyx.KeyWriteOptions{}))(t)
	if got := historyOf(t, client.Keys(t.Name()), "k"); !slices.Equal(got, want) {
		t.Errorf("the history has %d messages", len(got))
	}
	for topic, isIndexed := range map[string]bool{t.Name(): true, newTopic(t, client, 1): false} {
		if offset := must(client.Admin().DescribeTopic(ctx, topic))(t).Partitions[0].IndexedOffset; (offset != andyx.NoOffset) != isIndexed {
			t.Errorf("%s has the indexed offset %d", topic, offset)
		}
	}
}

func TestARecreatedTopicDoesNotSatisfyAnOldVersion(t *testing.T) {
	client, other, ctx := connect(t, andyx.ClientOptions{}), connect(t, andyx.ClientOptions{}), within(t, patience)
	recreate := func(value string) {
		if err := other.Admin().DeleteTopic(ctx, t.Name()); err != nil {
			t.Fatal(err)
		}
		createIndexedTopic(t, other, 1)
		must(other.Keys(t.Name()).PutIf(ctx, "k", []byte(value), andyx.IfAbsent()))(t)
	}
	createIndexedTopic(t, client, 1)
	keys := client.Keys(t.Name())
	must(keys.Put(ctx, "k", []byte("a")))(t)
	watch := keys.Watch("k")
	must(watch.Next(ctx))(t)
	recreate("b")
	if entry := must(watch.Next(ctx))(t); string(entry.Payload) != "b" || entry.Offset == 0 {
		t.Errorf("the watch returned %+v", entry)
	}
	_, err := watch.Next(within(t, 50*time.Millisecond))
	wantError(t, err, andyx.ErrTimedOut, false)
	must(keys.Update(ctx, "k", func(current *andyx.KeyEntry) ([]byte, error) {
		if string(current.Payload) == "b" {
			recreate("c")
		}
		return append(current.Payload, '!'), nil
	}))(t)
	if got := must(keys.Get(ctx, "k"))(t); string(got.Payload) != "c!" || got.Offset <= 1 {
		t.Errorf("the key is %+v", got)
	}
}

func TestALostAttemptIsReportedAsMaybeStoredUnlessTheRejectionIsFinal(t *testing.T) {
	client, ctx := connect(t, andyx.ClientOptions{}), within(t, patience)
	createIndexedTopic(t, client, 1)
	var dropped atomic.Int32 // the next frame of this kind
	keys := connectIntercepted(t, func(kind protocol.Body, _ flatbuffers.Table) bool {
		return !dropped.CompareAndSwap(int32(kind), 0)
	}).Keys(t.Name())

	dropped.Store(int32(protocol.BodyProduceReply))
	first := must(keys.PutIf(ctx, "k", []byte("a"), andyx.IfAbsent()))(t)
	second := must(keys.PutIf(ctx, "k", []byte("b"), andyx.IfOffset(first.Offset)))(t)

	_, err := keys.PutIf(ctx, "k", []byte("x"), andyx.IfAbsent())
	if failed := wantError(t, err, andyx.ErrConditionFailed, false).Condition; failed.Offset != second.Offset || failed.Index != 0 {
		t.Errorf("the failed condition is %+v", failed)
	}
	dropped.Store(int32(protocol.BodyProduce))
	_, err = keys.PutIf(ctx, "k", []byte("x"), andyx.IfAbsent())
	wantError(t, err, andyx.ErrConditionFailed, true)
	dropped.Store(int32(protocol.BodyProduce))
	_, err = keys.PutIf(ctx, "k", []byte("x"), andyx.IfOffset(first.Offset))
	wantError(t, err, andyx.ErrConditionFailed, false)

	changes := 0
	_, err = keys.Update(ctx, "new", func(*andyx.KeyEntry) ([]byte, error) {
		changes++
		must(client.Keys(t.Name()).Put(ctx, "new", nil))(t)
		dropped.Store(int32(protocol.BodyProduce))
		return nil, nil
	})
	wantError(t, err, andyx.ErrConditionFailed, true)
	if got := must(keys.Get(ctx, "k"))(t); changes != 1 || got.Offset != 1 {
		t.Errorf("%d changes, and the key is %+v", changes, got)
	}
}

func TestTheProducerOfAnAbandonedWriteIsNotReused(t *testing.T) {
	createIndexedTopic(t, connect(t, andyx.ClientOptions{}), 1)
	abandoned, cancel := context.WithCancel(within(t, patience))
	var rejections atomic.Int32
	keys := connectIntercepted(t, func(kind protocol.Body, _ flatbuffers.Table) bool {
		if kind == protocol.BodyErrorReply {
			rejections.Add(1)
		}
		defer func() {
			if kind == protocol.BodyProduceReply {
				cancel()
			}
		}()
		return kind != protocol.BodyProduceReply || abandoned.Err() != nil
	}).Keys(t.Name())
	_, err := keys.Put(abandoned, "k", []byte("a"))
	wantError(t, err, andyx.ErrTimedOut, true)
	rejections.Store(0) // A reused sequence would be rejected first.
	if written := must(keys.Put(within(t, patience), "k", []byte("b")))(t); written.Offset != 1 || rejections.Load() > 0 {
		t.Errorf("the second write has offset %d, after %d rejections", written.Offset, rejections.Load())
	}
}

func TestClosingTheClientEndsAWatch(t *testing.T) {
	createIndexedTopic(t, connect(t, andyx.ClientOptions{}), 1)
	reads := make(chan struct{}, 8)
	client := connectIntercepted(t, func(kind protocol.Body, _ flatbuffers.Table) bool {
		if kind == protocol.BodyKeyRead {
			reads <- struct{}{}
		}
		return true
	})
	watch := client.Keys(t.Name()).Watch("k")
	if entry := must(watch.Next(within(t, patience)))(t); entry.Exists() || entry.Offset != andyx.NoOffset {
		t.Errorf("the first state is %+v", entry)
	}
	go func() {
		<-reads
		<-reads
		client.Close()
	}()
	_, err := watch.Next(within(t, patience))
	wantError(t, err, andyx.ErrShuttingDown, false)
}

// announceMain makes a metadata response name this node as the only one, and as the main in the epoch of its number.
// The number is also the version of the metadata, because nodes with the same version never disagree. With 0, node 1
// knows no main.
func announceMain(frame []byte, node uint32, port int32) {
	kind, body := bodyOf(frame)
	if kind != protocol.BodyMetadataReply {
		return
	}
	var reply protocol.MetadataReply
	var info protocol.NodeInfo
	var topic protocol.TopicMetadata
	var partition protocol.PartitionInfo
	reply.Init(body.Bytes, body.Pos)
	reply.MutateVersion(uint64(node))
	reply.Nodes(&info, 0)
	info.MutateNodeId(max(node, 1))
	info.MutatePort(uint16(port))
	if reply.TopicsLength() > 0 && reply.Topics(&topic, 0) && topic.Topic(nil).Partitions(&partition, 0) {
		partition.MutateMain(node)
		partition.MutateMainEpoch(node)
	}
}

func TestAWriteLeavesAFormerMainThatStillRespondsToPings(t *testing.T) {
	createIndexedTopic(t, connect(t, andyx.ClientOptions{}), 1)
	for _, rejection := range []andyx.Code{0, andyx.ErrNotMain, andyx.ErrNotInSync} { // 0: it does not respond
		var former, successor atomic.Int32 // their ports
		var isReplaced atomic.Bool
		former.Store(int32(startProxy(t, func(frame []byte, from, to io.Writer) bool {
			if kind, _ := bodyOf(frame); kind != protocol.BodyProduce {
				announceMain(frame, 1, former.Load())
				_, _ = to.Write(frame)
				return true
			}
			if isReplaced.Store(true); rejection != 0 {
				const isRetriable = true
				reply := wire.Ask(protocol.BodyErrorReply, uint16(rejection), "isolated", "", "", uint8(protocol.Storednessnot_stored), isRetriable)
				_, _ = from.Write(reply.Encode(protocol.GetRootAsFrame(frame[4:], 0).CorrelationId()))
			}
			return true
		})))
		successor.Store(int32(startProxy(t, func(frame []byte, _, to io.Writer) bool {
			if isReplaced.Load() {
				announceMain(frame, 2, successor.Load())
			} else {
				announceMain(frame, 1, former.Load())
			}
			_, _ = to.Write(frame)
			return true
		})))
		servers := []string{fmt.Sprint("127.0.0.1:", former.Load()), fmt.Sprint("127.0.0.1:", successor.Load())}
		client := connect(t, andyx.ClientOptions{Servers: servers, Doubt: 300 * time.Millisecond, RequestTimeout: 10 * time.Second})
		if _, err := client.Keys(t.Name()).PutIf(within(t, patience), fmt.Sprint(int(rejection)), nil, andyx.IfAbsent()); err != nil || !isReplaced.Load() {
			t.Errorf("with the rejection %d, the write returned %v", rejection, err)
		}
	}
}

func TestAWriteLeavesANodeThatDoesNotKnowTheAddressOfTheMain(t *testing.T) {
	createIndexedTopic(t, connect(t, andyx.ClientOptions{}), 1)
	var stale, current atomic.Int32 // their ports
	var isRedirected atomic.Bool
	stale.Store(int32(startProxy(t, func(frame []byte, from, to io.Writer) bool {
		if kind, _ := bodyOf(frame); kind != protocol.BodyProduce {
			announceMain(frame, 1, stale.Load())
			_, _ = to.Write(frame)
			return true
		}
		isRedirected.Store(true)
		const isRetriable, main = true, uint32(2)
		reply := wire.Ask(protocol.BodyErrorReply, uint16(andyx.ErrNotMain), "moved", "", "", uint8(protocol.Storednessnot_stored), isRetriable, nil, nil, main)
		_, _ = from.Write(reply.Encode(protocol.GetRootAsFrame(frame[4:], 0).CorrelationId()))
		return true
	})))
	current.Store(int32(startProxy(t, func(frame []byte, _, to io.Writer) bool {
		if isRedirected.Load() {
			announceMain(frame, 2, current.Load())
		} else {
			announceMain(frame, 1, stale.Load())
		}
		_, _ = to.Write(frame)
		return true
	})))
	servers := []string{fmt.Sprint("127.0.0.1:", stale.Load()), fmt.Sprint("127.0.0.1:", current.Load())}
	client := connect(t, andyx.ClientOptions{Servers: servers, RequestTimeout: 10 * time.Second})
	must(client.Keys(t.Name()).PutIf(within(t, patience), "k", nil, andyx.IfAbsent()))(t)
}

func TestAWriteLeavesANodeThatHasMissedAnElection(t *testing.T) {
	createIndexedTopic(t, connect(t, andyx.ClientOptions{}), 1)
	var servers []string
	for _, main := range []uint32{0, 2} {
		var port atomic.Int32
		port.Store(int32(startProxy(t, func(frame []byte, _, to io.Writer) bool {
			announceMain(frame, main, port.Load())
			_, _ = to.Write(frame)
			return true
		})))
		servers = append(servers, fmt.Sprint("127.0.0.1:", port.Load()))
	}
	client := connect(t, andyx.ClientOptions{Servers: servers, RequestTimeout: 10 * time.Second})
	must(client.Keys(t.Name()).PutIf(within(t, patience), "k", nil, andyx.IfAbsent()))(t)
}
