package archive

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/objectstore/segmentfile"
)

// Version is the format of the manifest of a complete backup.
const Version = 1

// partialVersion is the format of a partial backup, and the newest that this build reads. 0.3.0 would take it for complete.
const partialVersion = 2

// header is the first line of a manifest: the version, and the SHA-256 of the JSON that follows.
const header = "millstream-backup %d %x"

// Manifest lists everything that a backup consists of.
type Manifest struct {
	ID       string           `json:"id"`
	Time     time.Time        `json:"time"`
	Uploaded int64            `json:"uploaded"`
	Metadata []byte           `json:"metadata"` // a snapshot of meta.Machine
	Topics   map[string][]Log `json:"topics"`   // by name and partition

	// Missing makes the backup partial. Each of its partitions still has a Log, which starts after the missing offsets or has a hole.
	Missing []backup.Missing `json:"missing,omitempty"`
	// ExcludedWithheld names the withheld topics that the backup was told to leave out anyway.
	ExcludedWithheld []string `json:"excluded_withheld,omitempty"`
	// Earlier has the ids of the newest backups that the location had before. A prune checks its listings against them.
	Earlier []string `json:"earlier,omitempty"`
	// KeyID names the key that encrypts the manifest itself.
	KeyID string `json:"key,omitempty"`
	// PendingLosses has the losses that nodes kept in their own files at the cut, and Absent the nodes that could not be asked.
	// Both only make a prune keep more, so they need no new format: 0.3.0 ignores them.
	PendingLosses []OpenLoss        `json:"pending_losses,omitempty"`
	Absent        []record.MemberID `json:"absent,omitempty"`

	Table *placement.Table `json:"-"` // Metadata, decoded

	predecessor string // if Open has chosen among several clusters: the id of the last backup of the one before
}

// Log is one partition at the cut.
type Log struct {
	Start    record.Offset       `json:"start"`
	End      record.Offset       `json:"end"`
	Epochs   []Epoch             `json:"epochs"`
	Segments []Segment           `json:"segments,omitempty"` // adjacent, from Start or earlier to End; the tiered ones first
	Commit   []record.ProducerID `json:"commit,omitempty"`   // their open transactions were decided, and only lack the marker
}

// Epoch is the offset at which a leader epoch began.
type Epoch struct {
	Epoch record.Epoch  `json:"epoch"`
	Start record.Offset `json:"start"`
}

// Segment is an object with the batches of the offsets [From, To).
type Segment struct {
	From   record.Offset  `json:"from"`
	To     record.Offset  `json:"to"`
	ID     segmentfile.ID `json:"id"` // a hash of the content, or the id of the tiered segment that it is a copy of
	Size   int64          `json:"size"`
	Tiered bool           `json:"tiered,omitempty"`
	KeyID  string         `json:"key,omitempty"` // of its encryption

	// Lost makes it a hole without an object, and says why the backup could not read these offsets.
	Lost string `json:"lost,omitempty"`
}

// LastEpoch is the leader epoch at the cut.
func (l *Log) LastEpoch() record.Epoch { return l.Epochs[len(l.Epochs)-1].Epoch }

// Encode returns v as JSON after the header.
func Encode(v any) ([]byte, error) {
	body, err := json.Marshal(v)
	if err != nil {
		return nil, err
	}
	version := Version
	if m, ok := v.(*Manifest); ok && m.partial() != nil {
		version = partialVersion
	}
	return append(fmt.Appendf(nil, header+"\n", version, sha256.Sum256(body)), body...), nil
}

// Decode is the inverse of Encode. Its error is fault.UnsupportedVersion for a newer format.
func Decode(object []byte, into any) error {
	line, body, _ := bytes.Cut(object, []byte("\n"))
	var version int
	var sum []byte
	_, _ = fmt.Sscanf(string(line), header, &version, &sum) // the whole line is compared below
	if version > partialVersion {
		return fault.New(fault.UnsupportedVersion, "it has format %d, and this build reads up to %d", version, partialVersion).
			WithHint("use the build that made the backup, or a later one")
	}
	if string(line) != fmt.Sprintf(header, max(version, Version), sha256.Sum256(body)) {
		return errors.New("its checksum is wrong")
	}
	return json.Unmarshal(body, into)
}

// DecodeManifest decodes and validates a manifest.
func DecodeManifest(object []byte) (*Manifest, error) {
	m := new(Manifest)
	if err := Decode(object, m); err != nil {
		return nil, err
	}
	var err error
	if m.Table, err = TableOf(m.Metadata); err != nil {
		return nil, err
	}
	return m, m.validate()
}

// TableOf decodes a snapshot of the metadata.
func TableOf(snapshot []byte) (*placement.Table, error) {
	machine := meta.New()
	err := machine.Restore(snapshot)
	return machine.Table(), err
}

func (m *Manifest) validate() error {
	for name, topic := range m.Table.Topics {
		if !topic.Restoring && len(m.Topics[name]) != len(topic.Partitions) {
			return fmt.Errorf("it has %d of the %d partitions of topic %q", len(m.Topics[name]), len(topic.Partitions), name)
		}
	}
	for name, logs := range m.Topics {
		if topic := m.Table.Topics[name]; topic == nil || topic.Restoring {
			return fmt.Errorf("its metadata has no topic %q", name)
		}
		for n, l := range logs {
			if !l.covered() || !l.validEpochs() {
				return fmt.Errorf("the segments or epochs of partition %d of topic %q do not fit its offsets", n, name)
			}
		}
	}
	return m.validateMissing()
}

func (l *Log) covered() bool {
	next, tiered := l.Start, true
	for i, s := range l.Segments {
		if s.From < 0 || s.From > next || i > 0 && s.From < next || s.To <= next || s.Size <= 0 && s.Lost == "" || s.Tiered && !tiered {
			return false
		}
		next, tiered = s.To, s.Tiered
	}
	return l.Start >= 0 && next == l.End
}

func (l *Log) validEpochs() bool {
	var last Epoch
	for _, e := range l.Epochs {
		if e.Epoch <= last.Epoch || e.Start < last.Start {
			return false
		}
		last = e
	}
	return len(l.Epochs) > 0 && last.Start <= l.End && last.Epoch < math.MaxInt32-2*meta.TermGap
}

// Refs lists all segments.
func (m *Manifest) Refs() (refs []segmentfile.Ref) {
	for _, topic := range m.Table.TopicsByName() {
		for n, l := range m.Topics[topic.Name] {
			for _, s := range l.objects() {
				refs = append(refs, s.Ref(PartitionOf(topic, n)))
			}
		}
	}
	return refs
}

// Summary describes the backup.
func (m *Manifest) Summary() backup.Summary {
	sum := backup.Summary{ID: m.ID, Cluster: m.Table.ClusterID, Time: m.Time, Topics: len(m.Topics), Uploaded: m.Uploaded}
	for _, logs := range m.Topics {
		sum.Partitions += len(logs)
		for _, l := range logs {
			for _, s := range l.Segments {
				sum.Bytes += s.Size
			}
		}
	}
	sum.Partial, sum.Keys = m.partial(), strings.Join(m.keyIDs(), ",")
	return sum
}

// PartitionOf identifies a topic's partition.
func PartitionOf(topic *placement.Topic, n int) record.TopicPartition {
	return record.TopicPartition{Topic: topic.ID, Partition: record.Partition(n)}
}
