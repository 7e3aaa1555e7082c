// Command compare-clients runs the everyday workloads of tools/compare with each system's usual Go client and its
// default settings. It prints one JSON object.
//
//	compare-clients [FLAGS] andyx|andyx-http|nats|rabbitmq ACTION
//
// With call, each caller publishes a message and waits for its acknowledgement, repeatedly. With fill, one
// connection publishes a backlog. With work, a new subscription consumes that backlog and acknowledges each message.
// With read, which only andyx supports, all partitions are read concurrently without a subscription.
//
// The other actions use -keys keys, on andyx or nats. With key-fill, the callers write each key once. With key-get, they
// get random keys. With key-put and key-put-plain, each updates its own keys, with or without a condition.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"os"
	"time"
)

type options struct {
	port, httpPort       int
	name                 string
	replicas             int
	connections, callers int
	prefetch             int
	size                 int
	messages, keys       uint64
	duration             time.Duration
}

// connection is one client of a system, bound to the topic, stream or queue that the options name.
type connection interface {
	// create creates the topic unless it exists.
	create(ctx context.Context) error
	// stored returns the number of messages in the topic, as the server counts them.
	stored(ctx context.Context) (uint64, error)
	// publish sends a message and waits for its acknowledgement. It is safe for concurrent use.
	publish(ctx context.Context, payload []byte) error
	// publishMany sends count messages without waiting in between, and then waits for all acknowledgements.
	publishMany(ctx context.Context, payload []byte, count int) error
	// subscribe creates a subscription that starts at the first message.
	subscribe(ctx context.Context, subscription string) error
	// consume passes each message to handle and then acknowledges it, until the context ends. It returns when the
	// server has received all acknowledgements.
	consume(ctx context.Context, subscription string, handle func(payload []byte)) error
}

var systems = map[string]func(context.Context, *options) (connection, error){
	"andyx": connectAndyX, "andyx-http": connectAndyXHTTP, "nats": connectNATS, "rabbitmq": connectRabbitMQ,
}

type action func(context.Context, *options, []connection) (result, error)

var actions = map[string]action{
	"call": call, "fill": fill, "work": work, "read": read,
	"key-fill": withKeys(fillKeys), "key-get": withKeys(getKeys), "key-put": putKeys(true), "key-put-plain": putKeys(false),
}

// timeoutMargin is the time that a run may take in addition to its duration.
const timeoutMargin = 2 * time.Minute

func address(port int) string { return fmt.Sprintf("127.0.0.1:%d", port) }

func main() {
	log.SetFlags(0)
	var o options
	flag.IntVar(&o.port, "port", 0, "port of the server on 127.0.0.1")
	flag.IntVar(&o.httpPort, "http-port", 0, "HTTP port of the server, for andyx-http")
	flag.StringVar(&o.name, "name", "compare", "name of the topic, stream or queue")
	flag.IntVar(&o.replicas, "replicas", 1, "replicas of the topic")
	flag.IntVar(&o.connections, "connections", 1, "number of clients")
	flag.IntVar(&o.callers, "callers", 1, "callers that share each client")
	flag.IntVar(&o.prefetch, "prefetch", 0, "messages that each of several workers prefetches; 0 selects the default consumer")
	flag.IntVar(&o.size, "size", 100, "payload size in bytes")
	flag.Uint64Var(&o.messages, "messages", 1_000_000, "stop after this many messages")
	flag.Uint64Var(&o.keys, "keys", 10_000, "number of keys in the topic or bucket")
	flag.DurationVar(&o.duration, "duration", 10*time.Second, "stop after this time")
	flag.Parse()
	connect, action := systems[flag.Arg(0)], actions[flag.Arg(1)]
	if connect == nil || action == nil || min(o.port, o.connections, o.callers, o.size) < 1 || o.messages < 1 || o.duration <= 0 {
		log.Fatal("usage: compare-clients -port PORT [FLAGS] andyx|andyx-http|nats|rabbitmq call|fill|work|read|key-fill|key-get|key-put|key-put-plain; numbers must be positive")
	}

	ctx, cancel := context.WithTimeout(context.Background(), o.duration+timeoutMargin)
	defer cancel()
	connections := make([]connection, o.connections)
	var err error
	for i := range connections {
		if connections[i], err = connect(ctx, &o); err != nil {
			log.Fatalf("cannot connect: %v", err)
		}
	}
	if err := connections[0].create(ctx); err != nil {
		log.Fatalf("cannot create %s: %v", o.name, err)
	}
	found, err := action(ctx, &o, connections)
	if err == nil {
		err = json.NewEncoder(os.Stdout).Encode(found)
	}
	if err != nil {
		log.Fatal(err)
	}
}
