package live

// logs is where all partitions begin and end, by topic. What a leader has told last stays while there is none.
type logs struct {
	round  uint64
	topics map[string]*extent
}

type extent struct {
	life       uint64
	round      uint64 // in which the metadata had it last
	partitions []bounds
}

type bounds struct {
	start, end int64
	round      uint64 // in which a leader told of it last; 0: none has
}

// begin starts a round with the topics that there are.
func (l *logs) begin(shapes []Shape) {
	l.round++
	if l.topics == nil {
		l.topics = map[string]*extent{}
	}
	for _, s := range shapes {
		e := l.topics[s.Name]
		if e == nil || e.life != s.Life || len(e.partitions) > s.Partitions {
			e = &extent{life: s.Life}
			l.topics[s.Name] = e
		}
		e.round = l.round
		e.partitions = append(e.partitions, make([]bounds, s.Partitions-len(e.partitions))...)
	}
	if len(l.topics) > len(shapes) {
		for name, e := range l.topics {
			if e.round != l.round {
				delete(l.topics, name)
			}
		}
	}
}

// take notes what a leader tells. It is false where that is of another topic than the metadata has under the name.
func (l *logs) take(log Log) bool {
	e := l.topics[log.Topic]
	if e == nil || e.life != log.Life {
		return false
	}
	for _, b := range log.Bounds {
		// Of two that believe to lead, the one that does is ahead.
		if at := e.at(b[0]); at != nil && (at.round != l.round || b[2] > at.end) {
			*at = bounds{start: b[1], end: b[2], round: l.round}
		}
	}
	return true
}

// at is nil where there is no such partition.
func (e *extent) at(partition int64) *bounds {
	if e == nil || partition < 0 || partition >= int64(len(e.partitions)) {
		return nil
	}
	return &e.partitions[partition]
}

// behind is how many records there are from an offset on.
func (b *bounds) behind(offset int64) int64 {
	if b == nil {
		return 0
	}
	return max(0, b.end-max(offset, b.start))
}

// records is how many the topic holds.
func (e *extent) records() (n int64) {
	if e != nil {
		for i := range e.partitions {
			n += e.partitions[i].behind(0)
		}
	}
	return n
}

// lag is how far positions are behind. Where nothing is committed, nobody knows where the reader will begin.
func (e *extent) lag(positions [][3]int64) (n int64) {
	for _, p := range positions {
		if p[1] >= 0 {
			n += e.at(p[0]).behind(p[1])
		}
	}
	return n
}

// unread is lag for a reader that begins at the start of each partition.
func (e *extent) unread(positions [][3]int64) int64 {
	n := e.records()
	for _, p := range positions {
		b := e.at(p[0])
		n -= b.behind(0) - b.behind(p[1])
	}
	return max(0, n)
}
