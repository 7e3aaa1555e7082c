package main

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	retryPause   = 200 * time.Millisecond
	latestOffset = -1 // as the timestamp of ListOffsets
)

// createTopic creates the topic. It waits while a new cluster has fewer nodes than the topic has replicas.
func createTopic(ctx context.Context, client *kgo.Client, o *options) error {
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic, topic.NumPartitions, topic.ReplicationFactor = o.name, int32(o.partitions), int16(o.replicas)
	request := kmsg.NewPtrCreateTopicsRequest()
	request.Topics = append(request.Topics, topic)
	for {
		response, err := request.RequestWith(ctx, client)
		if err != nil {
			return err
		}
		if len(response.Topics) != 1 {
			return errors.New("the response does not describe the topic")
		}
		err = kerr.ErrorForCode(response.Topics[0].ErrorCode)
		if !errors.Is(err, kerr.InvalidReplicationFactor) {
			return err
		}
		select {
		case <-time.After(retryPause):
		case <-ctx.Done():
			return err
		}
	}
}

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
