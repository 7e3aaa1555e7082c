// Command compare-compaction is the Kafka client of tools/compare-compaction. It runs one step against a server on
// 127.0.0.1, and prints one JSON object.
//
//	fill     creates a topic that is not compacted yet, and writes the data set
//	compact  sets the topic's cleanup.policy to compact
//	publish  publishes to another topic as fast as possible, until its duration has passed or it receives SIGTERM
//	verify   checks that the topic holds exactly the last message of each key
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	compactedTopic = "compacted"
	publishedTopic = "published"
	stepTimeout    = 2 * time.Hour
)

type options struct {
	data        dataSet
	duration    time.Duration
	apacheKafka bool
}

type result map[string]any

var steps = map[string]func(context.Context, *kgo.Client, options) (result, error){
	"fill": fill, "compact": compact, "publish": publish, "verify": verify,
}

func main() {
	log.SetFlags(0)
	var o options
	port := flag.Int("port", 0, "Kafka port of a node on 127.0.0.1")
	flag.Int64Var(&o.data.messages, "messages", 1_000_000, "number of messages in the data set")
	flag.Int64Var(&o.data.keys, "keys", 100_000, "number of keys from which each message draws one")
	flag.IntVar(&o.data.size, "size", 100, "bytes of a message's key and value")
	flag.DurationVar(&o.duration, "duration", 10*time.Second, "longest time to publish")
	flag.BoolVar(&o.apacheKafka, "apache-kafka", false, "shorten the pause of the broker's cleaner before filling")
	flag.Parse()
	step := steps[flag.Arg(0)]
	if step == nil || *port < 1 || min(o.data.messages, o.data.keys) < 1 || o.data.size < minSize || o.data.size > maxSize {
		log.Fatalf("usage: compare-compaction -port PORT [FLAGS] fill|compact|publish|verify; -size must be from %d to %d",
			minSize, maxSize)
	}
	if err := run(step, *port, o); err != nil {
		log.Fatal(err)
	}
}

func run(step func(context.Context, *kgo.Client, options) (result, error), port int, o options) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(fmt.Sprintf("127.0.0.1:%d", port)),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MaxBufferedRecords(100_000),
		kgo.MaxBufferedBytes(64<<20))
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), stepTimeout)
	defer cancel()
	found, err := step(ctx, client, o)
	if err != nil {
		return err
	}
	return json.NewEncoder(os.Stdout).Encode(found)
}
