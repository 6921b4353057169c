package queuestate

import (
	"maps"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/state"
)

// PageBytes bounds an answer to Load, Queues and Drop, which may pass it by one row.
const PageBytes = 1 << 20

// The row of each durable queue by which it is listed: its key is this and the name, its value this version and what the
// client has set.
const (
	queuePrefix  = "n"
	queueVersion = 1
)

// Last asks for the last life of a stream that was opened or may still be; answered by a Life, which is zero for none.
type Last struct{ Stream Stream }

// Load asks for the rows of a stream whose keys lie behind After; answered by Loaded.
type Load struct {
	Stream Stream
	After  []byte // the last key of the page before; empty for the first
}

// Loaded answers Load. Pages fit each other as long as Life is the asker's, who is fenced otherwise.
type Loaded struct {
	Life Life
	Rows []state.StateRow // ascending, and read-only
	More bool
}

// Streams asks for all streams of the partition; answered by a []Stream, ascending.
type Streams struct{}

// Queues asks for the durable queues of the partition that lie behind After; answered by Listed.
type Queues struct {
	After Queue // the last of the page before; zero for the first. Its Client does not count.
}

// Listed answers Queues.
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

// HasQueues asks whether a stream has a durable queue; answered by Has.
type HasQueues struct{ Stream Stream }

// Has answers HasQueues.
type Has struct{ Queues bool }

// Drop asks for the next step in removing a stream whose topic is deleted; answered by Dropping. Ask and append until there is
// no frame: then only tombstones are left. The first step fences all lives. Any step may be repeated, by anybody.
type Drop struct {
	Stream Stream
	NowMs  int64
}

// Dropping answers Drop. The caller owns the frame.
type Dropping struct{ Frame []byte }

// Size asks how many bytes count towards MaxPartitionBytes, which costs nothing; answered by an int.
type Size struct{}

// Query answers Last, Load, Streams, Queues, HasQueues, Drop and Size.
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
	must(false, "question of type %T", question)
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
