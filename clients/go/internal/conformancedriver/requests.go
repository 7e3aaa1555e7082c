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
	KeyOrdered          *bool  `json:"key_ordered"`
	AckTimeoutMs        *int64 `json:"ack_timeout_ms"`
	MaxDeliveries       *int64 `json:"max_deliveries"`
	BackoffMs           *int64 `json:"backoff_ms"`
	MaxBackoffMs        *int64 `json:"max_backoff_ms"`
	DeleteAfterIdleMs   *int64 `json:"delete_after_idle_ms"`
	MaxUnconfirmedAcks  *int64 `json:"max_unconfirmed_acks"`
	MaxRate             *int64 `json:"max_rate"`
	MaxAgeMs            *int64 `json:"max_age_ms"`
	DeadLetterExpired   *bool  `json:"dead_letter_expired"`
	DurationMs          int64  `json:"duration_ms"`
	Where               *string
	FilterKey           *string `json:"filter_key"`
	Compacted           bool

	Subscription           string
	IDs                    [][2]uint64
	OnlyFailedSubscription bool `json:"only_failed_subscription"`

	Messages      json.RawMessage
	Wait          *bool
	Count         int
	WithinMs      int64 `json:"within_ms"`
	Kind, Reason  string
	Outcome, Text string
	DelayMs       int64 `json:"delay_ms"`

	keyCondition
	Payload        hexBytes
	Headers        [][2]json.RawMessage
	Outputs        []keyMessage
	IfEnd          *uint64 `json:"if_end"`
	From           uint64
	TimeoutMs      int64 `json:"timeout_ms"`
	Workers, Times int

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

// setting converts a number for which the suite uses 0 as "off", and omits it for the default.
func setting(value *int64, unit int64) int64 {
	if value == nil {
		return 0
	}
	if *value == 0 {
		return andyx.Off
	}
	return *value * unit
}

func (r *request) delivery() andyx.DeliverySettings {
	span := func(ms *int64) time.Duration { return time.Duration(setting(ms, int64(time.Millisecond))) }
	return andyx.DeliverySettings{
		AckTimeout: span(r.AckTimeoutMs), MaxDeliveries: int(setting(r.MaxDeliveries, 1)), Backoff: span(r.BackoffMs), MaxBackoff: span(r.MaxBackoffMs),
		DeleteAfterIdle: span(r.DeleteAfterIdleMs), MaxUnconfirmedAcks: int(setting(r.MaxUnconfirmedAcks, 1)),
		MaxRate: int(setting(r.MaxRate, 1)), MaxAge: span(r.MaxAgeMs),
	}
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
	"cancel_message":        (*driver).cancelMessage,
	"create_subscription":   (*driver).createSubscription,
	"alter_subscription":    (*driver).alterSubscription,
	"pause_subscription":    (*driver).pauseSubscription,
	"resume_subscription":   (*driver).resumeSubscription,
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
	"work_start":            (*driver).workStart,
	"work_status":           (*driver).workStatus,
	"work_finish":           (*driver).workFinish,
	"work_stop":             (*driver).workStop,
	"work_wait":             (*driver).workWait,
	"list_dead_letters":     (*driver).listDeadLetters,
	"redrive_dead_letters":  (*driver).redriveDeadLetters,
	"discard_dead_letters":  (*driver).discardDeadLetters,
	"acknowledge":           (*driver).acknowledge,
	"key_get":               (*driver).keyGet,
	"key_put":               (*driver).keyPut,
	"key_delete":            (*driver).keyDelete,
	"key_write":             (*driver).keyWrite,
	"key_history":           (*driver).keyHistory,
	"key_watch":             (*driver).keyWatch,
	"key_next":              (*driver).keyNext,
	"key_update":            (*driver).keyUpdate,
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
	types = map[string]andyx.SubscriptionType{
		"unique": andyx.SubscriptionUnique, "failover": andyx.SubscriptionFailover, "shared": andyx.SubscriptionShared, "queue": andyx.SubscriptionQueue,
	}
	modes        = map[string]andyx.SubscriptionMode{"resilient": andyx.SubscriptionResilient, "nonresilient": andyx.SubscriptionNonresilient}
	acks         = map[string]andyx.Acks{"none": andyx.AcksNone, "main": andyx.AcksMain, "quorum": andyx.AcksQuorum}
	instances    = map[string]andyx.ProducerInstance{"multiple": andyx.ProducerMultiple, "single": andyx.ProducerSingle}
	compressions = map[string]andyx.Compression{"none": andyx.CompressionNone, "lz4": andyx.CompressionLZ4, "zstd": andyx.CompressionZstd}
	answerKinds  = map[string]andyx.AnswerKind{
		"acknowledge": andyx.AnswerAcknowledge, "skip": andyx.AnswerSkip, "unacknowledge": andyx.AnswerUnacknowledge,
		"extend": andyx.AnswerExtend, "give_back": andyx.AnswerGiveBack, "dead_letter": andyx.AnswerDeadLetter,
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
