package security

import (
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
)

// needOrigins authorizes a new or changed mirror or source. The caller must be allowed to read it, and to write a topic that exists.
func (a authorization) needOrigins(topic string, s, was *config.Stream) error {
	asCaller := func(_ definition.Owner, op access.Operation, r access.Resource) error { return a.need(op, r) }
	for _, source := range s.Origins() {
		if slices.ContainsFunc(was.Origins(), source.Equal) {
			continue
		}
		_, _, origin := meta.FindStream(a.table, source.Name)
		if spelled, _, _ := strings.Cut(source.Name, "~"); !a.sees(origin) && !a.may(access.Read, topicNamed(spelled)) {
			origin = spelled // the error must not reveal a topic with a dot in its name
		}
		err := source.MayRead(origin, asCaller)
		if err == nil && a.table.Topics[topic] != nil {
			err = a.need(access.Write, topicNamed(topic))
		}
		if states, isMailbox := statesOfMailbox(topic); err == nil && isMailbox { // a copy may be an operator's command
			err = a.need(access.Write, states)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// ownOrigins is the part of withOwners for a mirror and sources. An unchanged one keeps its owner, unless only the caller may read it:
// so an update resumes a source whose owner has lost that permission.
func (a authorization) ownOrigins(s, was *config.Stream, self config.Owner) {
	old := was.Origins()
	own := func(source *config.StreamSource) {
		source.Owner = self
		if i := slices.IndexFunc(old, source.Equal); i >= 0 && (a.asOwner(old[i].Owner).reads(source) || !a.reads(source)) {
			source.Owner = old[i].Owner
		}
	}
	if s.Mirror != nil {
		own(s.Mirror)
	}
	for i := range s.Sources {
		own(&s.Sources[i])
	}
}

func (a authorization) asOwner(o config.Owner) authorization {
	p := &caller.Principal{Name: o.Name, Host: o.Host, Life: o.Life, Super: o.Super || o == config.Owner{}}
	return a.g.authorization(broker.Who{Principal: p})
}

// reads reports whether the caller may read an origin, without auditing.
func (a authorization) reads(source *config.StreamSource) bool {
	_, _, origin := meta.FindStream(a.table, source.Name)
	return a.may(access.Read, topicNamed(origin)) && (source.Queue == "" || a.may(access.Read, groupNamed(source.Queue)))
}

// movesSource reports whether a record may count as the copy of a source that is added later, which would then skip records.
func movesSource(r *record.Record) bool {
	return len(nats.HeaderValue(r.Headers, nats.HeaderStreamSource)) > 0
}
