package andyx

// This file looks up and watches keys.

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/andyx/andyx/clients/go/internal/batch"
	"github.com/andyx/andyx/clients/go/internal/protocol"
	"github.com/andyx/andyx/clients/go/internal/wire"
)

// Keys looks up the keys of one topic, and writes them conditionally. The offset of a key's latest message is its
// version. Every result is linearizable, including a rejection. Lookups and conditions on keys need the topic
// setting key-index. Only writes without a condition on a key create a missing topic, as a producer would.
//
// It is safe for concurrent use. Calls retry through a failover for up to ClientOptions.RequestTimeout.
type Keys struct {
	router  keyRouter
	invalid *Error // of the topic's name

	warnedOfIDs atomic.Bool

	mutex sync.Mutex
	idle  []*keyProducer // at most maxIdleKeyProducers
}

// Keys returns the keys of a topic. It sends no request, and the result needs no closing.
func (c *Client) Keys(topic string) *Keys { return c.core.keysOf(topic) }

const maxCachedKeyTopics = 1024

// keyTopics lets callers share the metadata and the producers of a topic. A Keys that it has dropped keeps working.
type keyTopics struct {
	mutex  sync.Mutex
	byPath map[string]*Keys
}

func (c *core) keysOf(topic string) *Keys {
	path, invalid := topicPath(topic)
	if invalid != nil {
		return &Keys{router: keyRouter{core: c}, invalid: invalid}
	}
	cache := &c.keys
	cache.mutex.Lock()
	defer cache.mutex.Unlock()
	keys := cache.byPath[path]
	if keys == nil {
		if cache.byPath == nil || len(cache.byPath) >= maxCachedKeyTopics {
			cache.byPath = map[string]*Keys{}
		}
		keys = &Keys{router: keyRouter{core: c, path: path, sweeper: c.loop.timer()}}
		cache.byPath[path] = keys
	}
	return keys
}

// KeyEntry is the state of a key, or one message of its history. For an absent key, Offset is NoOffset and Payload
// is Null.
type KeyEntry struct {
	Message
	TopicID uint32 // A topic that is deleted and created again gets another id.
	// History distinguishes messages that had the same offset before and after a restore or an unclean election, or in
	// two topics of one name. It is 0 for an absent key, and in Keys.History.
	History uint64
}

// Exists reports whether the entry has a value. It is false for an absent key and for a tombstone.
func (e *KeyEntry) Exists() bool { return !IsNull(e.Payload) }

// Get returns the key's latest message, or ErrUnknownKey if the key is absent.
func (k *Keys) Get(ctx context.Context, key string) (*KeyEntry, error) {
	entry, err := k.state(ctx, keyQuery{KeyRead: wire.KeyRead{Key: []byte(key)}})
	if err != nil {
		return nil, err
	}
	if !entry.Exists() {
		return nil, fail(ErrUnknownKey, "key %.100q has no value in topic %s", key, k.router.path)
	}
	return entry, nil
}

// History calls visit for the key's messages from an offset on, including tombstones, until it returns false. A
// compacted topic has only the latest message.
func (k *Keys) History(ctx context.Context, key string, from uint64, visit func(*KeyEntry) bool) error {
	request := wire.KeyRead{Key: []byte(key), Kind: protocol.KeyReadKindhistory, Offset: from}
	for topicID := uint32(0); ; {
		reply, blank, err := k.read(ctx, keyQuery{KeyRead: request})
		if err != nil {
			return err
		}
		if topicID != 0 && topicID != blank.TopicID {
			return fail(ErrUnknownTopic, "topic %s was deleted while the history was read", k.router.path)
		}
		topicID = blank.TopicID
		for rest := reply.Batches; len(rest) > 0; {
			entry := blank
			if rest, err = entry.decode(rest); err != nil {
				return err
			}
			request.Offset = entry.Offset + 1
			if !visit(&entry) {
				return nil
			}
		}
		if !reply.More {
			return nil
		}
	}
}

// KeyWatch follows one key. Use it from one goroutine at a time. It needs no closing.
type KeyWatch struct {
	keys  *Keys
	key   []byte
	known *KeyEntry // only its offset, topic id and history; nil before the first state
}

// Watch returns a watch of the key. It sends no request before Next is called.
func (k *Keys) Watch(key string) *KeyWatch { return &KeyWatch{keys: k, key: []byte(key)} }

// Next returns the present state first, and then waits for each change. It can skip states, but never repeats one
// or skips the last. While the partition is unavailable, it keeps trying until the context ends. You can call it
// again after an error. After a restore, which creates another cluster, it returns ErrWrongCluster.
func (w *KeyWatch) Next(ctx context.Context) (*KeyEntry, error) {
	// A request stays on the server after its context has ended, so only an idle watch waits for long.
	const firstWaitMs, idleWaitMs, minIntervalMs = 5000, 20_000, 100
	for core, waitMs := w.keys.router.core, uint32(firstWaitMs); ; waitMs = idleWaitMs {
		request, startMs := keyQuery{KeyRead: wire.KeyRead{Key: w.key}}, core.loop.now()
		if w.known != nil {
			request.Kind, request.Offset, request.WaitMs = protocol.KeyReadKindchanged, w.known.Offset, waitMs
			request.topicID, request.History = w.known.TopicID, w.known.History
		}
		entry, err := w.keys.state(ctx, request)
		if err != nil && (ctx.Err() != nil || !err.Retriable) {
			return nil, err
		}
		if entry != nil {
			isRepeated := w.known != nil && w.known.Offset == NoOffset && !entry.Exists()
			w.known = &KeyEntry{Message: Message{Offset: entry.Offset}, TopicID: entry.TopicID, History: entry.History}
			if !isRepeated {
				return entry, nil
			}
		}
		if err := core.pause(ctx, startMs+minIntervalMs-core.loop.now()); err != nil {
			return nil, err
		}
	}
}

type keyQuery struct {
	wire.KeyRead
	topicID uint32 // If it is not 0, the offset belongs to this topic, and another topic returns its latest message.
}

// state returns the state of the key, or nil if it has not changed.
func (k *Keys) state(ctx context.Context, request keyQuery) (*KeyEntry, *Error) {
	reply, entry, err := k.read(ctx, request)
	isSameHistory := request.History == 0 || entry.History == 0 || entry.History == request.History
	if err != nil || (entry.TopicID == request.topicID && reply.Offset == request.Offset && isSameHistory) {
		return nil, err
	}
	if reply.Offset != NoOffset {
		if _, err := entry.decode(reply.Batches); err != nil {
			return nil, err
		}
	}
	return &entry, nil
}

// read returns the response, and the entry of an absent key.
func (k *Keys) read(ctx context.Context, request keyQuery) (*wire.KeyReadReply, KeyEntry, *Error) {
	if len(request.Key) == 0 {
		return nil, KeyEntry{}, fail(ErrBadArgument, "the key is empty").withRemedy("Specify a key of at least one byte.")
	}
	call, err := k.newCall(ctx, false, request.WaitMs)
	for ; err == nil; err = call.prepareRetry(err) {
		call.read, call.partition = request.KeyRead, partitionOfKey(call.topic, request.Key)
		if request.topicID != 0 && request.topicID != call.topic.TopicID {
			call.read = wire.KeyRead{Key: request.Key}
		}
		var reply *wire.KeyReadReply
		if reply, err = expect[*wire.KeyReadReply](call.exchange()); err == nil {
			absent := Message{Partition: call.partition, Offset: NoOffset, Key: request.Key, Payload: Null()}
			return reply, KeyEntry{absent, call.topic.TopicID, reply.History}, nil
		}
	}
	failed := *err
	failed.MaybeStored = false
	return nil, KeyEntry{}, &failed
}

func partitionOfKey(topic *wire.TopicMetadata, key []byte) uint32 {
	return batch.Partitioner(topic.Partitioner).PartitionOf(key, uint32(len(topic.Partitions)))
}

// decode fills the entry from the first batch, which has one message, and returns the other batches.
func (e *KeyEntry) decode(batches []byte) ([]byte, *Error) {
	size, err := batch.SizeOf(batches)
	if err != nil {
		return nil, errorOfBatch(err)
	}
	var record batch.Decoded
	reader, err := batch.Open(batches[:size:size])
	if err == nil {
		err = reader.Read(0, &record)
	}
	if err != nil {
		return nil, errorOfBatch(err)
	}
	e.Offset, e.AppendTimeUs, e.DeliveryCount = reader.BaseOffset, reader.AppendTimeUs, 1
	e.TimeUs, e.DeliverAtUs, e.Payload = record.TimeUs, record.DeliverAtUs, record.Payload
	for _, header := range record.Headers {
		e.Headers = append(e.Headers, Header(header))
	}
	return batches[size:], nil
}
