package compaction

import (
	"encoding/binary"

	"github.com/millstream-io/millstream/proto/fault"
)

const (
	cleanVersion = 1
	cleanSize    = 1 + 2*8
	marksVersion = 1
	marksSize    = 1 + 2*16 + 8

	// commitsVersion of either has Commits behind the rest. It is written only where that is not 0, so earlier builds read
	// every log without transactions.
	commitsVersion = 2
)

// appendCommits ends what was encoded in dst from start on.
func appendCommits(dst []byte, start int, commits uint64) []byte {
	if commits == 0 {
		return dst
	}
	dst[start] = commitsVersion
	return binary.BigEndian.AppendUint64(dst, commits)
}

// commitsOf is the opposite of appendCommits. It reports whether b has the given version and size, or is that with Commits.
func commitsOf(b []byte, version byte, size int) (commits uint64, ok bool) {
	if len(b) == size+8 && b[0] == commitsVersion {
		commits = binary.BigEndian.Uint64(b[size:])
		return commits, commits > 0
	}
	return 0, len(b) == size && b[0] == version
}

// Clean is the payload of a state.EntryClean: the leader's log was compacted through index Cleaned,
// tombstones may go through index Tombstones, and commit markers through index Commits. 0 says nothing about that one.
type Clean struct {
	Cleaned, Tombstones, Commits uint64
}

// Append appends the encoded payload to dst: version, cleaned, tombstones, perhaps commits, big-endian.
func (c Clean) Append(dst []byte) []byte {
	start := len(dst)
	dst = append(dst, cleanVersion)
	dst = binary.BigEndian.AppendUint64(dst, c.Cleaned)
	return appendCommits(binary.BigEndian.AppendUint64(dst, c.Tombstones), start, c.Commits)
}

// DecodeClean is the opposite of Append. Error: fault.CorruptRecord.
func DecodeClean(b []byte) (Clean, error) {
	commits, ok := commitsOf(b, cleanVersion, cleanSize)
	if !ok {
		return Clean{}, fault.New(fault.CorruptRecord, "no mark of compaction of version %d or %d in %d bytes",
			cleanVersion, commitsVersion, len(b))
	}
	return Clean{binary.BigEndian.Uint64(b[1:]), binary.BigEndian.Uint64(b[9:]), commits}, nil
}

// Mark says that a leader's log was clean through Cleaned, and when that was appended, in milliseconds
// since 1970.
type Mark struct {
	Cleaned      uint64
	AppendTimeMs int64
}

// Marks is what the log says about its compaction: the oldest mark whose tombstones may not go yet and the
// newest one (of those between nothing is remembered: their tombstones go with the newest), and the indexes
// through which tombstones and commit markers may go. A mark without Cleaned is none. The zero value is a log that was never
// compacted; all replicas that applied the same entries have the same Marks.
type Marks struct {
	Oldest, Newest Mark
	Tombstones     uint64
	Commits        uint64
}

// Apply notes the payload of a committed EntryClean. Error: fault.CorruptRecord, and then nothing changed.
func (m *Marks) Apply(payload []byte, appendTimeMs int64) error {
	c, err := DecodeClean(payload)
	if err != nil {
		return err
	}
	if c.Cleaned > m.Newest.Cleaned {
		m.Newest = Mark{c.Cleaned, appendTimeMs}
	}
	m.Tombstones = max(m.Tombstones, c.Tombstones)
	m.Commits = max(m.Commits, c.Commits)
	if m.Oldest.Cleaned <= m.Tombstones { // it is ripe, or there was none
		m.Oldest = Mark{}
		if m.Newest.Cleaned > m.Tombstones {
			m.Oldest = m.Newest
		}
	}
	return nil
}

// Horizon is the index through which a replica may have let go of something that no later entry stands in for.
func (m Marks) Horizon() uint64 { return max(m.Tombstones, m.Commits) }

// Ripe returns the index through which tombstones may go from nowMs on, and whether that is more than is
// said already: it was marked clean at least deleteRetentionMs ago, and every replica holds the log through
// it, which reaches minMatch.
func (m Marks) Ripe(nowMs, deleteRetentionMs int64, minMatch uint64) (tombstones uint64, ok bool) {
	for _, k := range [...]Mark{m.Newest, m.Oldest} {
		if k.Cleaned > m.Tombstones && k.Cleaned <= minMatch && nowMs-k.AppendTimeMs >= deleteRetentionMs {
			return k.Cleaned, true
		}
	}
	return 0, false
}

// Append appends the encoded marks to dst, for a row that a replica carries: version, oldest, newest,
// tombstones, perhaps commits, big-endian.
func (m Marks) Append(dst []byte) []byte {
	start := len(dst)
	dst = append(dst, marksVersion)
	for _, k := range [...]Mark{m.Oldest, m.Newest} {
		dst = binary.BigEndian.AppendUint64(dst, k.Cleaned)
		dst = binary.BigEndian.AppendUint64(dst, uint64(k.AppendTimeMs))
	}
	return appendCommits(binary.BigEndian.AppendUint64(dst, m.Tombstones), start, m.Commits)
}

// DecodeMarks is the opposite of Append. Error: fault.CorruptRecord.
func DecodeMarks(b []byte) (Marks, error) {
	commits, ok := commitsOf(b, marksVersion, marksSize)
	if !ok {
		return Marks{}, fault.New(fault.CorruptRecord, "no marks of compaction of version %d or %d in %d bytes",
			marksVersion, commitsVersion, len(b))
	}
	m := Marks{Commits: commits}
	for i, k := range [...]*Mark{&m.Oldest, &m.Newest} {
		*k = Mark{binary.BigEndian.Uint64(b[1+16*i:]), int64(binary.BigEndian.Uint64(b[9+16*i:]))}
	}
	m.Tombstones = binary.BigEndian.Uint64(b[33:])
	return m, nil
}
