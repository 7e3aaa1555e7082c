package main

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const latestOffset = -1 // as the timestamp of ListOffsets

// countStored returns the number of messages in the topic, as the servers count them.
func countStored(ctx context.Context, client *kgo.Client, o *options) (int64, error) {
	topic := kmsg.NewListOffsetsRequestTopic()
	topic.Topic = o.name
	for i := range o.partitions {
		partition := kmsg.NewListOffsetsRequestTopicPartition()
		partition.Partition, partition.Timestamp = int32(i), latestOffset
		topic.Partitions = append(topic.Partitions, partition)
	}
	request := kmsg.NewPtrListOffsetsRequest()
	request.Topics = append(request.Topics, topic)
	response, err := request.RequestWith(ctx, client)
	if err != nil {
		return 0, err
	}
	var stored int64
	for _, topic := range response.Topics {
		for _, partition := range topic.Partitions {
			if err := kerr.ErrorForCode(partition.ErrorCode); err != nil {
				return 0, err
			}
			stored += partition.Offset
		}
	}
	return stored, nil
}
