package runner

import (
	"context"
	"math"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/origin"
)

// lastMark sorts after all other marks.
var lastMark = connect.Mark{math.MaxUint64, math.MaxUint64, math.MaxUint64}

// horizon holds, for each capture source, the source offset up to which its changes were durable in their topics at one moment.
// It is immutable.
type horizon struct {
	durable    map[string]connect.Mark
	everything bool
}

func (h horizon) none() bool { return h.durable == nil && !h.everything }

func (h horizon) of(source string) connect.Mark {
	if h.everything {
		return lastMark
	}
	return h.durable[source]
}

// positionReader follows the offsets of the sources whose changes a sink reads.
type positionReader struct {
	*taskEnv
	sources map[string]*takeover // nil until it is read
	known   horizon
}

// maxSources bounds the sources that are followed: anybody who may write to a topic can name one.
const maxSources = 1000

func (r *positionReader) watch(source string) {
	if _, ok := r.sources[source]; !ok && len(r.sources) < maxSources {
		r.sources[source] = nil
	}
}

// read updates known. A source without a stored offset writes nothing more.
func (r *positionReader) read(ctx context.Context) error {
	durable := map[string]connect.Mark{}
	for source, t := range r.sources {
		durable[source] = lastMark
		topic, ok := r.Port.Table().Topic(PositionsTopic(source))
		if !ok {
			continue
		}
		if t == nil || t.positions.ID != topic.ID {
			t = newTakeover(r.taskEnv, topic, nil)
			r.sources[source] = t
		}
		bounds, err := r.look(ctx, topic, 0)
		if err == nil {
			_, err = t.readRows(ctx, bounds.End)
		}
		if err != nil {
			return err
		}
		if p, ok := t.book.Positions[origin.WhereLog]; ok {
			if p.At[1] == 0 && p.At[2] > 0 { // a snapshot may begin here, whose ranks are the last number
				p.At[2] = math.MaxUint64
			}
			durable[source] = p.At
		}
	}
	r.known = horizon{durable: durable}
	return nil
}
