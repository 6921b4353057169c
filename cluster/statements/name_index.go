package statements

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/topology/actor/mailbox"
)

const (
	// capturedAge is how long a warning about a captured table may be late, if no change of the metadata has come with the table.
	capturedAge = time.Minute
	// capturedPatience is how long statements wait for a new listing, before they use the previous one.
	capturedPatience = time.Second
)

// nameIndex has the topics of one version of the metadata, by the folded names that may mean them. It checks no ACLs. Every use of a
// source consults it, so it spares those a listing of all topics, and a request to each connector's database.
type nameIndex struct {
	version   <-chan struct{} // of Ports.Definitions
	topics    map[string][]string
	qualified map[string][]string // topics named PREFIX.SCHEMA.TABLE, by TABLE and by SCHEMA.TABLE
	listing   atomic.Pointer[capturedListing]

	actorTypes map[string]tableName // by changelog, which may not exist yet
	changelogs map[string][]string  // of actor types, by APP.TYPE
}

// capturedListing is a request to listCaptured. done is closed when Engine.captured has its result.
type capturedListing struct {
	of   *nameIndex
	at   time.Time
	done chan struct{}
}

// topicNames returns the index of the current metadata.
func (e *Engine) topicNames() *nameIndex {
	_, version := e.ports.Definitions("") // the kind is irrelevant: only the channel is used
	if known := e.names.Load(); known != nil && known.version == version {
		return known
	}
	index := &nameIndex{version: version, topics: map[string][]string{}, qualified: map[string][]string{}}
	index.actorTypes, index.changelogs = map[string]tableName{}, map[string][]string{}
	for _, t := range e.ports.Port.Topics(engineCaller) {
		if app, name, ok := mailbox.ParseTopic(t.Name); ok {
			actorType := tableName{app, name}
			topic, key := statesTopic(actorType), fold(actorType.String())
			index.actorTypes[topic], index.changelogs[key] = actorType, append(index.changelogs[key], topic)
		}
		index.topics[fold(t.Name)] = append(index.topics[fold(t.Name)], t.Name)
		if table := fold(debeziumTable(t.Name).Name); table != "" {
			index.qualified[table] = append(index.qualified[table], t.Name)
			table = fold(debeziumTable(t.Name).String())
			index.qualified[table] = append(index.qualified[table], t.Name)
		}
	}
	e.names.Store(index)
	return index
}

// capturedNames returns the topics of captured tables, by the folded names that may mean them. The map is read-only.
func (e *Engine) capturedNames(ctx context.Context, index *nameIndex) map[string][]string {
	now, listing := e.ports.Now(), index.listing.Load()
	if listing == nil || now.Sub(listing.at) > listingAge {
		next := &capturedListing{of: index, at: now, done: make(chan struct{})}
		if index.listing.CompareAndSwap(listing, next) {
			select {
			case e.listings <- next:
			default: // a slow listing is under way, and another waits
				close(next.done)
			}
		}
		listing = index.listing.Load()
	}
	if left := capturedPatience - now.Sub(listing.at); left > 0 {
		select {
		case <-listing.done:
		case <-time.After(left):
		case <-ctx.Done():
		}
	}
	if known := e.captured.Load(); known != nil {
		return *known
	}
	return nil
}

// listCaptured serves capturedNames until the engine stops. A database may be slow, so this is not left to a statement's goroutine.
func (e *Engine) listCaptured() {
	for {
		select {
		case <-e.ctx.Done():
			return
		case listing := <-e.listings:
			e.captured.Store(new(e.findCaptured(listing.of)))
			close(listing.done)
		}
	}
}

func (e *Engine) findCaptured(index *nameIndex) map[string][]string {
	found := map[string][]string{}
	tables, _ := e.ports.Captured(e.ctx, capturedAge)
	for _, t := range tables {
		for _, name := range []string{t.Name, t.origin().String()} {
			found[fold(name)] = append(found[fold(name)], t.Topic)
		}
		found[fold(t.Topic)] = append(found[fold(t.Topic)], t.Topic) // an empty table has no topic yet
	}
	c, _ := e.catalog()
	sampler := e.sampler(e.ctx)
	for name, s := range c.sources { // reading records is worth it only where a declaration has the name
		for _, topic := range index.qualified[name] {
			if topic == s.Topic || slices.Contains(found[name], topic) {
				continue
			}
			if has, _ := sampler.hasChangeEvents(topic); has { // the engine's own samples are not charged
				found[name] = append(found[name], topic)
			}
			sampler.forget(topic)
		}
	}
	return found
}
