package seek

import "github.com/millstream-io/millstream/proto/record"

// Lag returns a group's lag in a partition that holds [start, end): the end offset minus the committed offset, and at least 0. As in
// Kafka, that includes transaction markers, and records that were deleted before the group read them. A negative committed offset means
// that there is none; then the lag is all that the partition holds.
func Lag(committed, start, end record.Offset) int64 {
	if committed < 0 {
		committed = start
	}
	return int64(max(end-committed, 0))
}
