package record

import "encoding/binary"

// Settle takes a batch out of its transaction, in place: it is a plain one from then on, and needs no marker. Of a control batch
// only the header must be left. The producer stays where the batch has sequences.
func (b Batch) Settle() {
	must(!b.Control() || b.Count() == 0, "settle a marker")
	binary.BigEndian.PutUint16(b[atAttributes:], b.attributes()&^(bitTransactional|bitControl))
	if b.BaseSequence() == NoSequence {
		b.StampProducer(NoProducer, -1, NoSequence)
		return
	}
	b.putCRC()
}
