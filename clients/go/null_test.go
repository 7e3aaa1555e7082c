package andyx_test

import (
	"fmt"
	"testing"
	"time"

	andyx "github.com/andyx/andyx/clients/go"
)

func TestNullsAndEmptyValuesStayDistinct(t *testing.T) {
	client := connect(t, andyx.ClientOptions{})
	topic := newTopic(t, client, 1)
	producer := openProducer(t, client, andyx.ProducerOptions{Topic: topic, Linger: time.Hour})
	headers := []andyx.Header{{Name: "null", Value: andyx.Null()}, {Name: "nil"}}
	messages := []andyx.OutMessage{{}, {Payload: andyx.Null()}, {Headers: headers}, {Payload: andyx.Null(), Headers: headers}, {}}
	for _, m := range messages {
		if err := producer.TrySend(m, nil); err != nil {
			t.Fatal(err)
		}
	}
	if err := producer.Close(within(t, patience)); err != nil {
		t.Fatal(err)
	}
	consumer := subscribe(t, client, andyx.ConsumerOptions{Topic: topic})
	var nulls [][]bool
	for len(nulls) < len(messages) {
		batch := must(consumer.Poll(within(t, patience)))(t)
		for m := (andyx.Message{}); batch.Next(&m); consumer.Acknowledge(&m) {
			one := []bool{andyx.IsNull(m.Payload)}
			for _, header := range m.Headers {
				one = append(one, andyx.IsNull(header.Value))
			}
			nulls = append(nulls, one)
		}
	}
	if got, want := fmt.Sprint(nulls), "[[false] [true] [false true false] [true true false] [false]]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	if andyx.IsNull(append(andyx.Null(), 1)) {
		t.Error("a slice that was appended to is still null")
	}
}

func TestTheProducerFollowsThePartitionerOfItsTopic(t *testing.T) {
	client := connect(t, andyx.ClientOptions{})
	for partitioner, want := range map[string]uint32{"murmur2": 0, "crc32": 5} {
		topic := newTopic(t, client, 7)
		must(client.Admin().Scopes().SetSettings(within(t, patience), "default/default/default/"+topic, []andyx.Setting{{Key: "partitioner", Value: partitioner}}))(t)
		producer := openProducer(t, client, andyx.ProducerOptions{Topic: topic})
		if got := must(producer.SendAndWait(within(t, patience), andyx.OutMessage{Key: []byte("ab")}))(t); got.Partition != want {
			t.Errorf("%s: got partition %d, want %d", partitioner, got.Partition, want)
		}
	}
}
