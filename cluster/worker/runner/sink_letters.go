package runner

// A task that keeps failing before its commit meets the same bad records in each attempt. So its Progress remembers the dead letters that
// are durable. One that it has forgotten is written again.

import (
	"github.com/millstream-io/millstream/cluster/internal/history"
	"github.com/millstream-io/millstream/proto/record"
)

const maxRememberedLetters = 4096

// letterID identifies a record in one reading of its partition, and the topic that has its dead letter.
type letterID struct {
	from, to  record.TopicID
	partition int
	reading   uint64
	branch    history.Branch
	offset    record.Offset
}

func (e *encoder) letterOf(r *fetched) letterID {
	p := r.part
	id := letterID{from: p.topic.ID, partition: p.number, reading: p.reading, branch: p.branch, offset: r.Offset}
	if t, ok := e.Port.Table().Topic(e.Errors.Topic); ok {
		id.to = t.ID
	}
	return id
}

func (p *Progress) hasLetter(id letterID) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.letters[id]
}

func (p *Progress) rememberLetters(ids []letterID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, id := range ids {
		if p.letters == nil || len(p.letters) >= maxRememberedLetters {
			p.letters = map[letterID]bool{}
		}
		p.letters[id] = true
	}
}
