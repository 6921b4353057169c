package statements

import (
	"cmp"
	"context"
	"slices"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/topology/sql"
)

// Sources lists, by name, what the caller can write after FROM: streams, tables and views, and with Undeclared what a first use would
// declare. A topic without a schema has no columns there; DESCRIBE infers them. It declares nothing, and may wait for a connector's
// database.
func (e *Engine) Sources(ctx context.Context, who caller.Who) (all []SourceReport, err error) {
	defer e.contain(&err)
	ctx, end, err := e.chargedRequest(ctx, Request{Who: who})
	if err != nil {
		return nil, err
	}
	defer end()
	a := e.requester(who)
	if err := a.checkCredentials(); err != nil {
		return nil, e.asFault(err)
	}
	c, _ := e.catalog()
	b := e.binder(a, e.sampler(ctx), c, Request{Who: who})
	for _, s := range c.allSources() {
		if b.seesSource(s) {
			all = append(all, b.sourceReport(ctx, s, false))
		}
	}
	undeclared, err := b.undeclaredSources()
	if err != nil {
		return nil, e.asFault(err)
	}
	for _, s := range undeclared {
		s.Columns = visibleColumns(s)
		all = append(all, SourceReport{Source: s, Undeclared: true})
	}
	all = append(all, b.plainTopics(all)...)
	slices.SortFunc(all, func(a, b SourceReport) int { return cmp.Compare(fold(a.Name), fold(b.Name)) })
	return all, nil
}

// plainTopics lists the readable topics that none of the given sources stands for.
func (b *binder) plainTopics(listed []SourceReport) (topics []SourceReport) {
	taken := map[string]bool{}
	for _, s := range listed {
		taken[s.Topic], taken[s.Name] = true, true
	}
	for _, t := range b.port.Topics(b.who) {
		if !t.Internal && !taken[t.Name] && usable(t.Name) == nil && b.may(access.Read, topicNamed(t.Name)) {
			topics = append(topics, SourceReport{Source: sql.Source{Name: t.Name, Topic: t.Name}, Undeclared: true})
		}
	}
	return topics
}
