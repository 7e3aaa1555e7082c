package batch

import (
	"encoding/binary"
	"hash/crc32"
)

// Partitioner is the hash function that maps the keys of a topic to its partitions.
type Partitioner uint8

// The numbers are those of TopicMetadata.partitioner.
const (
	XXH3    Partitioner = 0
	Murmur2 Partitioner = 1 // the default of Kafka's Java client
	CRC32   Partitioner = 2 // the default of librdkafka
)

// PartitionOf returns the partition of a message with this key. An unknown partitioner counts as XXH3, as it does for
// clients that predate the setting.
func (p Partitioner) PartitionOf(key []byte, partitions uint32) uint32 {
	switch p {
	case Murmur2:
		return (murmur2(key) & 0x7fffffff) % partitions
	case CRC32:
		return crc32.ChecksumIEEE(key) % partitions
	default:
		return PartitionOfKey(key, partitions)
	}
}

// murmur2 returns the 32-bit MurmurHash2 of key with the seed that Kafka uses.
func murmur2(key []byte) uint32 {
	const seed, multiplier = 0x9747b28c, 0x5bd1e995
	hash := seed ^ uint32(len(key))
	for ; len(key) >= 4; key = key[4:] {
		word := binary.LittleEndian.Uint32(key) * multiplier
		hash = (hash * multiplier) ^ ((word ^ word>>24) * multiplier)
	}
	for i, b := range key {
		hash ^= uint32(b) << (8 * i)
	}
	if len(key) > 0 {
		hash *= multiplier
	}
	hash = (hash ^ hash>>13) * multiplier
	return hash ^ hash>>15
}
