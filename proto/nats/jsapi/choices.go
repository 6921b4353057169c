package jsapi

import (
	"fmt"
	"slices"
	"strings"
)

// Each enum is a number in Go and a string in JSON. The first value of each is the default.
type (
	// RetentionPolicy says when a stream removes a message.
	RetentionPolicy uint8
	// DiscardPolicy says which message a full stream discards.
	DiscardPolicy uint8
	// StorageType says where a stream is kept.
	StorageType uint8
	// StoreCompression says how a stream is compressed.
	StoreCompression uint8
	// PersistModeType says whether a publish waits for the disk.
	PersistModeType uint8
	// DeliverPolicy says where a consumer begins.
	DeliverPolicy uint8
	// AckPolicy says what a consumer acknowledges.
	AckPolicy uint8
	// ReplayPolicy says at which pace a consumer delivers.
	ReplayPolicy uint8
	// PriorityPolicy says which of several pulls is served.
	PriorityPolicy uint8
)

// The choices of retention.
const (
	LimitsPolicy RetentionPolicy = iota
	InterestPolicy
	WorkQueuePolicy
)

// The choices of discard.
const (
	DiscardOld DiscardPolicy = iota
	DiscardNew
)

// The choices of storage.
const (
	FileStorage StorageType = iota
	MemoryStorage
)

// The choices of compression.
const (
	NoCompression StoreCompression = iota
	S2Compression
)

// The choices of persist_mode.
const (
	DefaultPersistMode PersistModeType = iota
	AsyncPersistMode
)

// The choices of deliver_policy.
const (
	DeliverAllPolicy DeliverPolicy = iota
	DeliverLastPolicy
	DeliverNewPolicy
	DeliverByStartSequencePolicy
	DeliverByStartTimePolicy
	DeliverLastPerSubjectPolicy
)

// The choices of ack_policy.
const (
	AckExplicitPolicy AckPolicy = iota
	AckAllPolicy
	AckNonePolicy
	AckFlowControlPolicy
)

// The choices of replay_policy.
const (
	ReplayInstantPolicy ReplayPolicy = iota
	ReplayOriginalPolicy
)

// The choices of priority_policy.
const (
	PriorityPolicyNone PriorityPolicy = iota
	PriorityPolicyPinned
	PriorityPolicyOverflow
	PriorityPolicyPrioritized
)

var (
	retentionWords   = words{"limits", "interest", "workqueue"}
	discardWords     = words{"old", "new"}
	storageWords     = words{"file", "memory"}
	compressionWords = words{"none", "s2"}
	persistModeWords = words{"default", "async"}
	deliverWords     = words{"all", "last", "new", "by_start_sequence", "by_start_time", "last_per_subject"}
	ackWords         = words{"explicit", "all", "none", "flow_control"}
	replayWords      = words{"instant", "original"}
	priorityWords    = words{"", "pinned_client", "overflow", "prioritized"}
)

// words are the JSON names of one enum, indexed by value.
type words []string

func (w words) write(choice uint8) ([]byte, error) {
	if int(choice) >= len(w) {
		return nil, fmt.Errorf("choice %d has no word", choice)
	}
	return []byte(w[choice]), nil
}

func (w words) read(text []byte, choice *uint8) error {
	i := slices.Index(w, string(text))
	if i < 0 {
		return fmt.Errorf("%.100q is none of: %s", text, strings.Trim(strings.Join(w, ", "), ", "))
	}
	*choice = uint8(i)
	return nil
}

// MarshalText returns the word.
func (c RetentionPolicy) MarshalText() ([]byte, error) { return retentionWords.write(uint8(c)) }

// UnmarshalText reads the word.
func (c *RetentionPolicy) UnmarshalText(text []byte) error {
	return retentionWords.read(text, (*uint8)(c))
}

// MarshalText returns the word.
func (c DiscardPolicy) MarshalText() ([]byte, error) { return discardWords.write(uint8(c)) }

// UnmarshalText reads the word.
func (c *DiscardPolicy) UnmarshalText(text []byte) error { return discardWords.read(text, (*uint8)(c)) }

// MarshalText returns the word.
func (c StorageType) MarshalText() ([]byte, error) { return storageWords.write(uint8(c)) }

// UnmarshalText reads the word.
func (c *StorageType) UnmarshalText(text []byte) error { return storageWords.read(text, (*uint8)(c)) }

// MarshalText returns the word.
func (c StoreCompression) MarshalText() ([]byte, error) { return compressionWords.write(uint8(c)) }

// UnmarshalText reads the word.
func (c *StoreCompression) UnmarshalText(text []byte) error {
	return compressionWords.read(text, (*uint8)(c))
}

// MarshalText returns the word.
func (c PersistModeType) MarshalText() ([]byte, error) { return persistModeWords.write(uint8(c)) }

// UnmarshalText reads the word.
func (c *PersistModeType) UnmarshalText(text []byte) error {
	return persistModeWords.read(text, (*uint8)(c))
}

// MarshalText returns the word.
func (c DeliverPolicy) MarshalText() ([]byte, error) { return deliverWords.write(uint8(c)) }

// UnmarshalText reads the word. Old clients call the default "undefined".
func (c *DeliverPolicy) UnmarshalText(text []byte) error {
	if string(text) == "undefined" {
		*c = DeliverAllPolicy
		return nil
	}
	return deliverWords.read(text, (*uint8)(c))
}

// String returns the word.
func (c DeliverPolicy) String() string {
	word, _ := c.MarshalText()
	return string(word)
}

// MarshalText returns the word.
func (c AckPolicy) MarshalText() ([]byte, error) { return ackWords.write(uint8(c)) }

// UnmarshalText reads the word.
func (c *AckPolicy) UnmarshalText(text []byte) error { return ackWords.read(text, (*uint8)(c)) }

// MarshalText returns the word.
func (c ReplayPolicy) MarshalText() ([]byte, error) { return replayWords.write(uint8(c)) }

// UnmarshalText reads the word.
func (c *ReplayPolicy) UnmarshalText(text []byte) error { return replayWords.read(text, (*uint8)(c)) }

// MarshalText returns the word.
func (c PriorityPolicy) MarshalText() ([]byte, error) { return priorityWords.write(uint8(c)) }

// UnmarshalText reads the word.
func (c *PriorityPolicy) UnmarshalText(text []byte) error {
	return priorityWords.read(text, (*uint8)(c))
}
