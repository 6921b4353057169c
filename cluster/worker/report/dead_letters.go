package report

import "github.com/millstream-io/millstream/proto/record"

// DeadLetters says where a connector's dead letters are, and which of them were sent again.
type DeadLetters struct {
	Topic      string                `json:"topic"`
	Partitions []DeadLetterPartition `json:"partitions"` // empty until the first dead letter creates the topic
}

// DeadLetterPartition is a partition of a dead-letter topic. A range of offsets is [from, to).
type DeadLetterPartition struct {
	Partition record.Partition `json:"partition"`
	Start     record.Offset    `json:"start"`
	End       record.Offset    `json:"end"`
	// Attempted has every dead letter that a request began to send. One that is not in Sent too may or may not have been written.
	Attempted [][2]record.Offset `json:"attempted"`
	Sent      [][2]record.Offset `json:"sent"`
}

// Resend asks to send dead letters of one partition again.
type Resend struct {
	Partition record.Partition `json:"partition"`
	Offsets   []record.Offset  `json:"offsets,omitempty"` // none: the oldest that were not sent yet, and can be
	Repeat    bool             `json:"repeat,omitempty"`  // also send those of Offsets that were sent before
	Execute   bool             `json:"execute,omitempty"` // false: a dry run
}

// Resent is what a Resend has done, or would do.
type Resent struct {
	Executed bool            `json:"executed"`
	Offsets  []record.Offset `json:"offsets"` // of the dead letters that are sent
	Targets  []ResendTarget  `json:"targets"`
	Skipped  []ResendSkip    `json:"skipped"`
	More     bool            `json:"more"` // the request has reached a limit, and has not looked at later dead letters
}

// ResendTarget is a topic that gets records again, with those who will read them.
type ResendTarget struct {
	Topic         string   `json:"topic"`
	Records       int      `json:"records"`
	Readers       []Reader `json:"readers"`
	HiddenReaders int      `json:"hidden_readers"` // that the caller may not describe
}

// Reader reads a topic.
type Reader struct {
	Kind string `json:"kind"` // connector, application, group or queue
	Name string `json:"name"`
}

// ResendSkip counts the dead letters that are not sent for one reason.
type ResendSkip struct {
	Reason      string        `json:"reason"`
	Records     int           `json:"records"`
	FirstOffset record.Offset `json:"first_offset"`
}
