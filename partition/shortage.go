package partition

import (
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// shortageProducers is how many producers a partition may reach while memory is short. Each takes about 270 bytes in every replica.
const shortageProducers = 300

// roomForProducer refuses a new producer of a partition that has many, while memory is short. Internal topics are exempt, because
// unrelated clients share their partitions.
//
// Every batch of such a producer gets this error, so the client retries them all in order. If the shortage ends between two of them,
// the later one still cannot pass: an unknown producer must begin with sequence 0.
func (r *Replica) roomForProducer(id record.ProducerID) error {
	if r.cfg.Shortage == nil || r.cfg.Machine != nil {
		return nil
	}
	err := r.cfg.Shortage()
	if err == nil || !r.producers.GrowsBeyond(shortageProducers, id, r.wallMs()) {
		return nil
	}
	return fault.New(fault.ThrottlingQuotaExceeded, "producer %d is new, and %s remembers %d already: %w",
		id, r.cfg.Name, r.producers.Len(), err).WithHint("reuse producers, delete unused topics, or give the node more memory")
}
