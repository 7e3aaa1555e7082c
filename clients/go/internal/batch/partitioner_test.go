package batch

import "testing"

// librdkafka computed these partitions, out of 1,000, with "murmur2" and with "consistent".
func TestKeysGoToTheSamePartitionsAsWithKafkaClients(t *testing.T) {
	for key, want := range map[string][2]uint32{
		"": {681, 0}, "a": {524, 907}, "ab": {434, 885}, "abc": {107, 578}, "abcd": {100, 369},
		"order-17": {961, 420}, "Zürich€": {900, 495}, "\xff\xfe\xfd": {92, 61},
	} {
		if got := [2]uint32{Murmur2.PartitionOf([]byte(key), 1000), CRC32.PartitionOf([]byte(key), 1000)}; got != want {
			t.Errorf("%q: got %v, want %v", key, got, want)
		}
	}
}
