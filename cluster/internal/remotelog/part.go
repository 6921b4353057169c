package remotelog

import (
	"context"
	"sync/atomic"

	"github.com/millstream-io/millstream/partition/producer"
	"github.com/millstream-io/millstream/partition/segment"
	"github.com/millstream-io/millstream/partition/tiered"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/objectstore"
	"github.com/millstream-io/millstream/state/objectstore/segmentfile"
)

const (
	noChunk         = -1
	usualChunkBytes = 1 << 20
)

// part is the unit of loading and caching: a page of the segment list, the footer of a segment, or a chunk. They form a tree, whose
// roots are in the view.
type part struct {
	id             partID
	origin         origin
	object         tiered.Segment
	segment        *footer       // of a chunk
	from, to       record.Offset // of its records, or of those that it lists
	maxTimestampMs int64
	size           int64 // in bytes
	window         int   // how many chunks were read ahead when it was requested
}

type partID struct {
	object tiered.Name
	end    record.Offset // a page may be listed again with fewer offsets
	chunk  int           // the index, or noChunk
}

// content is a loaded part. One of page, footer and batches is set.
type content struct {
	page    []tiered.Segment
	footer  *footer
	batches []byte
	memory  *allocation
}

type footer struct {
	*segmentfile.Reader
	aborts producer.Aborts
}

// origin is the way from a replica's view to a part.
type origin struct {
	topic     string
	partition record.Partition
	latest    *atomic.Pointer[segment.View]
	root      tiered.Name
	last      record.Offset // of the part
}

// current reports whether the replica's newest view still leads to the part. An erasure replaces all objects on the way.
func (o *origin) current() bool {
	v := o.latest.Load()
	if v == nil || v.Remote.Empty() || o.last < v.Earliest() {
		return false
	}
	roots := tiered.After(v.Remote.Segments, o.last)
	return len(roots) > 0 && roots[0].Name == o.root
}

// listed returns the page, or the footer of the segment, that a list entry stands for.
func (o origin) listed(s tiered.Segment) part {
	o.last = s.End - 1
	p := part{
		id: partID{s.Name, s.End, noChunk}, origin: o, object: s, from: s.Base, to: s.End, maxTimestampMs: s.MaxTimestampMs,
		size: int64(s.FooterSize),
	}
	if s.IsPage() {
		p.size = s.Size
	}
	return p
}

func (l Log) root(s tiered.Segment) part {
	return origin{topic: l.Topic, partition: l.Partition, latest: l.Latest, root: s.Name}.listed(s)
}

// rootAt returns the root for an offset in [View.Earliest(), View.LogStart), which the list always covers.
func (l Log) rootAt(o record.Offset) part { return l.root(tiered.After(l.View.Remote.Segments, o)[0]) }

func (l Log) roots() (all []part) {
	for _, s := range l.View.Remote.Segments {
		all = append(all, l.root(s))
	}
	return all
}

func (p *part) isChunk() bool { return p.id.chunk != noChunk }

func (p *part) key() string { return p.object.Key() }

// chunkCount estimates how many chunks the part stands for.
func (p *part) chunkCount() int {
	if p.isChunk() {
		return 1
	}
	return int(min(p.object.Bytes()/usualChunkBytes, maxWindow)) + 1
}

func (p *part) chunk(f *footer, index int) part {
	c, o := f.Chunks[index], p.origin
	o.last = c.To - 1
	return part{
		id: partID{p.id.object, p.id.end, index}, origin: o, object: p.object, segment: f,
		from: c.From, to: c.To, maxTimestampMs: c.MaxTimestampMs, size: int64(c.Size),
	}
}

// childAt returns the first part that ends after an offset, of those that a loaded page or footer lists.
func (p *part) childAt(c *content, o record.Offset) (part, bool) {
	if rest := tiered.After(c.page, o); len(rest) > 0 {
		return p.origin.listed(rest[0]), true
	}
	if c.footer != nil {
		if i := c.footer.ChunkAt(o); i < len(c.footer.Chunks) {
			return p.chunk(c.footer, i), true
		}
	}
	return part{}, false
}

// children returns all parts that a loaded page or footer lists.
func (p *part) children(c *content) (all []part) {
	for child, found := p.childAt(c, -1); found; child, found = p.childAt(c, child.to) {
		all = append(all, child)
	}
	return all
}

// get requests the part from the store and verifies it. It blocks.
func (p *part) get(ctx context.Context, store objectstore.Store) (c content, err error) {
	switch {
	case p.isChunk():
		c.batches, err = p.segment.ReadChunks(ctx, p.id.chunk, p.id.chunk+1, nil)
	case p.object.IsPage():
		object := make([]byte, p.size)
		if err = store.Get(ctx, p.key(), 0, object); err == nil {
			c.page, err = tiered.DecodePage(p.object, object)
		}
	default:
		var r *segmentfile.Reader
		if r, err = segmentfile.Open(ctx, store, p.object.Ref()); err == nil {
			c.footer = &footer{r, producer.AbortsOf(r.Aborted)}
		}
	}
	return c, err
}
