// Package kafkaadmin has the administrative requests that the Kafka clients of tools/measure share.
package kafkaadmin

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const retryPause = 200 * time.Millisecond

// CreateTopic creates the topic. It waits while a new cluster has fewer nodes than the topic has replicas.
func CreateTopic(ctx context.Context, client *kgo.Client, name string, partitions, replicas int) error {
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic, topic.NumPartitions, topic.ReplicationFactor = name, int32(partitions), int16(replicas)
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

// Configure sets configuration values of a broker, a topic or a group.
func Configure(ctx context.Context, client *kgo.Client, kind kmsg.ConfigResourceType, name string, values map[string]string) error {
	resource := kmsg.NewIncrementalAlterConfigsRequestResource()
	resource.ResourceType, resource.ResourceName = kind, name
	for key, value := range values {
		config := kmsg.NewIncrementalAlterConfigsRequestResourceConfig()
		config.Name, config.Value = key, kmsg.StringPtr(value)
		resource.Configs = append(resource.Configs, config)
	}
	request := kmsg.NewPtrIncrementalAlterConfigsRequest()
	request.Resources = append(request.Resources, resource)
	response, err := request.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	for _, each := range response.Resources {
		if err := kerr.ErrorForCode(each.ErrorCode); err != nil {
			return fmt.Errorf("cannot set %v: %w", values, err)
		}
	}
	return nil
}
