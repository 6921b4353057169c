package record

import "encoding/binary"

// Settle clears the transactional flag of a batch, in place, so that it needs no marker from then on. A control batch must have
// only its header left. The producer ID is kept if the batch has sequence numbers.
func (b Batch) Settle() {
	must(!b.Control() || b.Count() == 0, "settle a marker")
	binary.BigEndian.PutUint16(b[atAttributes:], b.attributes()&^(bitTransactional|bitControl))
	if b.BaseSequence() == NoSequence {
		b.StampProducer(NoProducer, -1, NoSequence)
		return
	}
	b.putCRC()
}
