package main

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"time"

	andyx "github.com/andyx/andyx/clients/go"
)

// A string of hexadecimal digits.
type hexBytes []byte

func (h *hexBytes) UnmarshalJSON(text []byte) error {
	var digits string
	if err := json.Unmarshal(text, &digits); err != nil {
		return err
	}
	bytes, err := hex.DecodeString(digits)
	*h = bytes
	return err
}

func (h hexBytes) MarshalJSON() ([]byte, error) { return json.Marshal(hex.EncodeToString(h)) }

type startPosition struct{ andyx.Start }

func (s *startPosition) UnmarshalJSON(text []byte) error {
	var word string
	if json.Unmarshal(text, &word) == nil {
		switch word {
		case "earliest":
			s.Start = andyx.Earliest()
		case "latest":
			s.Start = andyx.Latest()
		default:
			return fmt.Errorf("%q is no start position", word)
		}
		return nil
	}
	var at struct {
		Offset *uint64
		TimeUs *int64 `json:"time_us"`
	}
	if err := json.Unmarshal(text, &at); err != nil {
		return err
	}
	if at.Offset != nil {
		s.Start = andyx.AtOffset(*at.Offset)
	} else if at.TimeUs != nil {
		s.Start = andyx.AtTime(time.UnixMicro(*at.TimeUs))
	}
	return nil
}

type request struct {
	Do, On, As string
	Options    json.RawMessage

	Topic, Name, Prefix string
	Partitions          uint32
	ReplicationFactor   uint32 `json:"replication_factor"`
	MainOnly            bool   `json:"main_only"`
	Partition           *int32
	Offset              uint64
	MaxBytes            uint32 `json:"max_bytes"`
	MaxWaitMs           uint32 `json:"max_wait_ms"`
	At, To, Start       startPosition
	Type, Mode          string
	KeyOrdered          bool `json:"key_ordered"`

	Messages json.RawMessage
	Wait     *bool
	Count    int
	WithinMs int64 `json:"within_ms"`
	Kind     string
	DelayMs  int64 `json:"delay_ms"`

	Key           hexBytes
	Batch, Frame  hexBytes
	Compression   string
	ProducerID    uint64 `json:"producer_id"`
	ProducerEpoch uint32 `json:"producer_epoch"`
	Sequence      uint64
}

// -1: all of them.
func (r *request) partition(otherwise int32) int32 {
	if r.Partition == nil {
		return otherwise
	}
	return *r.Partition
}

var requests = map[string]func(*driver, context.Context, *request) (any, error){
	"hello": func(*driver, context.Context, *request) (any, error) {
		return object{"client": "go", "version": andyx.Version, "lacks": []string{}}, nil
	},
	"connect":               (*driver).connect,
	"warnings":              (*driver).warnings,
	"close":                 (*driver).close,
	"create_topic":          (*driver).createTopic,
	"alter_topic":           (*driver).alterTopic,
	"delete_topic":          (*driver).deleteTopic,
	"list_topics":           (*driver).listTopics,
	"describe_topic":        (*driver).describeTopic,
	"create_subscription":   (*driver).createSubscription,
	"delete_subscription":   (*driver).deleteSubscription,
	"list_subscriptions":    (*driver).listSubscriptions,
	"describe_subscription": (*driver).describeSubscription,
	"reset_subscription":    (*driver).resetSubscription,
	"lookup_offset":         (*driver).lookupOffset,
	"read":                  (*driver).read,
	"producer":              (*driver).openProducer,
	"send":                  (*driver).send,
	"results":               (*driver).results,
	"flush":                 (*driver).flush,
	"subscribe":             (*driver).subscribe,
	"receive":               (*driver).receive,
	"answer":                (*driver).answerMessages,
	"flush_answers":         (*driver).flushAnswers,
	"assigned":              (*driver).assigned,
	"partition_of":          partitionOf,
	"encode_batch":          encodeBatch,
	"decode_batch":          decodeBatch,
	"decode_frame":          decodeFrame,
}

// What a word of an option stands for.
func choose[T any](word string, otherwise T, values map[string]T) (T, error) {
	if word == "" {
		return otherwise, nil
	}
	value, known := values[word]
	if !known {
		return value, fmt.Errorf("%q is none of the values there", word)
	}
	return value, nil
}

var (
	types        = map[string]andyx.SubscriptionType{"unique": andyx.SubscriptionUnique, "failover": andyx.SubscriptionFailover, "shared": andyx.SubscriptionShared}
	modes        = map[string]andyx.SubscriptionMode{"resilient": andyx.SubscriptionResilient, "nonresilient": andyx.SubscriptionNonresilient}
	acks         = map[string]andyx.Acks{"none": andyx.AcksNone, "main": andyx.AcksMain, "quorum": andyx.AcksQuorum}
	instances    = map[string]andyx.ProducerInstance{"multiple": andyx.ProducerMultiple, "single": andyx.ProducerSingle}
	compressions = map[string]andyx.Compression{"none": andyx.CompressionNone, "lz4": andyx.CompressionLZ4, "zstd": andyx.CompressionZstd}
	answerKinds  = map[string]andyx.AnswerKind{
		"acknowledge": andyx.AnswerAcknowledge, "skip": andyx.AnswerSkip, "unacknowledge": andyx.AnswerUnacknowledge,
		"extend": andyx.AnswerExtend, "give_back": andyx.AnswerGiveBack,
	}
)

func nameOf[T comparable](value T, values map[string]T) string {
	for name, one := range values {
		if one == value {
			return name
		}
	}
	return fmt.Sprint(value)
}
