package mirror

import (
	"github.com/millstream-io/millstream/proto/record"
)

// packedBatchBytes is the size at which Pack begins another batch.
const packedBatchBytes = 256 << 10

// Pack returns a Copy.Frame for records whose offsets ascend. It ends at end, with an empty batch if the records end earlier.
// Error: fault.RecordTooLarge.
func Pack(records []record.Record, end record.Offset) ([]byte, error) {
	frame, packedTo := make([]byte, FrameRoom), record.Offset(0)
	var b record.Builder
	for i := range records {
		r := &records[i]
		if err := b.Append(r); err != nil {
			return nil, err
		}
		if packedTo = r.Offset + 1; i+1 == len(records) || records[i+1].Offset != packedTo || b.Size() >= packedBatchBytes {
			batch := record.Batch(b.Frame())
			batch.SetBaseOffset(packedTo - record.Offset(b.Count()))
			frame = append(frame, batch...)
			b.Reset()
		}
	}
	if packedTo < end {
		_ = b.Append(&record.Record{TimestampMs: record.NoTimestamp}) // it only rejects large records
		at := len(frame)
		frame = record.Batch(b.Frame()).AppendEmptied(frame)
		record.Batch(frame[at:]).SetBaseOffset(end - 1)
	}
	return frame, nil
}
