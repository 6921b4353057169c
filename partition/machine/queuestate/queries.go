package queuestate

import (
	"maps"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/state"
)

// PageBytes bounds a response to Load, Queues and Drop, which may exceed it by one row.
const PageBytes = 1 << 20

// The row that lists a durable queue: its key is this prefix and the name, its value this version and the client's settings.
const (
	queuePrefix  = "n"
	queueVersion = 1
)

// Last requests the latest incarnation of a stream that was opened or may still be; the response is a Life, zero for none.
type Last struct{ Stream Stream }

// Load requests the rows of a stream whose keys sort after After; the response is Loaded.
type Load struct {
	Stream Stream
	After  []byte // the last key of the page before; empty for the first
}

// Loaded is the response to Load. Pages are consistent as long as Life is the caller's; otherwise the caller is fenced.
type Loaded struct {
	Life Life
	Rows []state.StateRow // ascending, and read-only
	More bool
}

// Streams requests all streams of the partition; the response is a []Stream, ascending.
type Streams struct{}

// Queues requests the durable queues of the partition that sort after After; the response is Listed.
type Queues struct {
	After Queue // the last of the page before; zero for the first. Its Client does not count.
}

// Listed is the response to Queues.
type Listed struct {
	Queues []Queue // by stream and name
	More   bool
}

// Queue is a durable queue.
type Queue struct {
	Stream Stream
	Name   string
	Client []byte // of its queue.Config; read-only
}

// HasQueues asks whether a stream has a durable queue; the response is Has.
type HasQueues struct{ Stream Stream }

// Has is the response to HasQueues.
type Has struct{ Queues bool }

// Drop requests the next step in removing a stream whose topic is deleted; the response is Dropping. Query and append until there
// is no frame: then only tombstones are left. The first step fences all incarnations. Any caller may repeat any step.
type Drop struct {
	Stream Stream
	NowMs  int64
}

// Dropping is the response to Drop. The caller owns the frame.
type Dropping struct{ Frame []byte }

// Size asks how many bytes count towards MaxPartitionBytes, which costs nothing; the response is an int.
type Size struct{}

// Query serves Last, Load, Streams, Queues, HasQueues, Drop and Size.
func (m *Machine) Query(question any) any {
	switch q := question.(type) {
	case Last:
		return m.last(q.Stream).Life
	case Load:
		return m.load(q)
	case Streams:
		ids := slices.AppendSeq(slices.Collect(maps.Keys(m.streams)), maps.Keys(m.admitted))
		slices.SortFunc(ids, compareStreams)
		return slices.Compact(ids)
	case Queues:
		return m.queues(q.After)
	case HasQueues:
		var keys []string
		if s := m.streams[q.Stream]; s != nil {
			keys = s.keysBehind(queuePrefix)
		}
		return Has{len(keys) > 0 && strings.HasPrefix(keys[0], queuePrefix)}
	case Drop:
		return Dropping{m.drop(q)}
	case Size:
		return m.bytes
	}
	must(false, "query of type %T", question)
	return nil
}

func (s *stream) keysBehind(key string) []string {
	i, found := slices.BinarySearch(s.keys(), key)
	if found {
		i++
	}
	return s.keys()[i:]
}

func (m *Machine) load(q Load) Loaded {
	s := m.streams[q.Stream]
	if s == nil {
		return Loaded{}
	}
	page, size := Loaded{Life: s.head.Life}, 0
	for _, key := range s.keysBehind(string(q.After)) {
		page.More = size >= PageBytes
		if page.More {
			break
		}
		row := state.StateRow{Key: []byte(key), Value: s.rows[key]}
		page.Rows, size = append(page.Rows, row), size+sizeOf(row.Key, row.Value)
	}
	return page
}

func (m *Machine) queues(after Queue) (page Listed) {
	size := 0
	for _, id := range slices.SortedFunc(maps.Keys(m.streams), compareStreams) {
		s, from, order := m.streams[id], queuePrefix, compareStreams(id, after.Stream)
		if order < 0 || s.head.Life == dropped {
			continue
		}
		if order == 0 {
			from += after.Name
		}
		for _, key := range s.keysBehind(from) {
			name, ok := strings.CutPrefix(key, queuePrefix)
			if !ok {
				break
			}
			page.More = size >= PageBytes
			if page.More {
				return page
			}
			queue := Queue{Stream: id, Name: name}
			if value := s.rows[key]; len(value) > 1 && value[0] == queueVersion {
				queue.Client = value[1:]
			}
			page.Queues, size = append(page.Queues, queue), size+len(name)+len(queue.Client)+RowBytes
		}
	}
	return page
}

func (m *Machine) drop(q Drop) []byte {
	s, fence := m.streams[q.Stream], &head{Life: dropped}
	if _, admitted := m.admitted[q.Stream]; s == nil && !admitted {
		return nil
	}
	if s == nil || s.head.Life != dropped {
		return frame(q.Stream, fence, nil, q.NowMs)
	}
	var tombstones []state.StateRow
	size := 0
	for _, key := range s.keys() {
		if size >= PageBytes {
			return frame(q.Stream, fence, tombstones, q.NowMs)
		}
		tombstones, size = append(tombstones, state.StateRow{Key: []byte(key)}), size+len(key)+RowBytes
	}
	return frame(q.Stream, nil, tombstones, q.NowMs)
}
