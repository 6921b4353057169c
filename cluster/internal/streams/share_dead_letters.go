package streams

import (
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// shareHeaders are those of KIP-1191.
var shareHeaders = headerNames{
	topic: "__dlq.errors.topic", partition: "__dlq.errors.partition", offset: "__dlq.errors.offset",
	owner: "__dlq.errors.group", deliveries: "__dlq.errors.delivery.count", reason: "__dlq.errors.message",
}

// shareMessages has Kafka's values of the reason header, by which readers tell the two causes apart.
var shareMessages = map[string]string{
	queue.ReasonRejected:  "Offset rejected by client.",
	queue.ReasonExhausted: "Offset delivery count exceeded the threshold.",
}

// beginShare is begin for a share group, whose dead-letter topic must exist and have opted in.
func (b *deadLetterWriter) beginShare() {
	switch to := b.c.Table().Topics[b.bury.Topic]; {
	case to == nil:
		b.end(fault.New(fault.UnknownTopicOrPartition, "it is missing: create it with %s=true", config.KeyDeadLetters))
	case to.ID == b.from.Partition().Topic:
		b.end(fault.New(fault.InvalidConfig, "the group reads that topic, and would get them again: change %s", config.KeyDeadLetterTopic))
	case !to.Config.DeadLetters:
		b.end(fault.New(fault.InvalidConfig, "it takes no dead letters of share groups: set %s=true on it", config.KeyDeadLetters))
	case b.bury.CopyRecords:
		b.next()
	default:
		letters := make([]record.Record, len(b.bury.Letters))
		for i, l := range b.bury.Letters {
			letters[i] = b.letter(to, l, record.Record{}, "")
		}
		b.bury.Letters = nil
		b.write(to, letters)
	}
}
