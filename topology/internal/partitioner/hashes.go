package partitioner

import (
	"hash/crc32"
	"hash/fnv"
	"math"

	"github.com/millstream-io/millstream/proto/record"
)

// Hashes has those of Java and Millstream, of librdkafka, and of Sarama. A key's partition is its hash modulo the partition count. The
// order is a stored format.
var Hashes = [...]func(key []byte) uint32{Murmur2, crc32.ChecksumIEEE, sarama}

// Murmur2 is the hash of Kafka's Java producer.
func Murmur2(key []byte) uint32 { return uint32(record.PartitionFor(key, math.MaxInt32)) }

func sarama(key []byte) uint32 {
	h := fnv.New32a()
	_, _ = h.Write(key) // it cannot fail
	signed := int32(h.Sum32())
	return uint32(max(signed, -signed))
}
