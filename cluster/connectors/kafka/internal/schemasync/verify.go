package schemasync

// A sample can miss a rare ID, and the one record that it decodes may fit a wrong schema by chance. So a verification judges the ID of
// every key and value of the copies as review.go does, and decodes them all. It remembers only the first finding of each kind.
//
// Among many binary keys, some look like the wire format. So what is found in a topic's keys counts only if the other registry has a
// subject for them or lists one of their IDs, if different ones have one ID, or if most of them look like that.
// The same holds for its values.

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/record"
)

// verifiedBytes is the size of each read.
const verifiedBytes = 1 << 20

// Verify adds what is wrong with the schema IDs of records to the topics that are mirrored and checked. That leaves their verdicts as
// they are: the originals have the same bytes.
func Verify(ctx context.Context, env *site.Env, verified []mirror.VerifiedTopic) {
	if !copiesSchemas(env) {
		return
	}
	// The ends of all topics come first, so that the registry has the IDs of all records before them.
	checks, parts, counts := checkedTopics(env), []mirror.Partition(nil), make([]int, len(verified))
	for i := range verified {
		if t, exists := env.Target.Logs.Topic(verified[i].Name); exists && t.Mirrored() && checks(t.Name) {
			for n := range t.Partitions {
				parts = append(parts, t.Partition(n))
			}
			counts[i] = t.Partitions
		}
	}
	ranges, v := env.Target.Logs.Ranges(ctx, parts), verifier{env: env}
	for i, n := range counts {
		findings := v.topic(ctx, verified[i].Name, parts[:n], ranges[:n])
		verified[i].Details, verified[i].SchemaDoubts = append(verified[i].Details, findings...), len(findings) > 0
		parts, ranges = parts[n:], ranges[n:]
	}
}

// verifier reads the registry once, when the first record needs it.
type verifier struct {
	env        *site.Env
	registries registries
	decoder    *decoder // nil until the registry is read
	unread     error    // of the registry
	isGone     bool     // the other registry is, and its schemas have stayed here

	keys, values verifiedPart // of the present topic
	unopened     error        // of one of its batches
}

// verifiedPart is the keys or the values of a topic.
type verifiedPart struct {
	isKey         bool
	framed, other int64               // how many are in the wire format, and how many are not
	last          []byte              // the latest one with a sure ID
	isBorneOut    bool                // a sure ID has followed itself with other bytes, or is listed
	found         map[omission]string // where each was first seen
}

func (v *verifier) topic(ctx context.Context, name string, parts []mirror.Partition, ranges []mirror.Range) (findings []string) {
	v.keys, v.values = verifiedPart{isKey: true, found: map[omission]string{}}, verifiedPart{found: map[omission]string{}}
	v.unopened = nil
	var err error
	for n := 0; n < len(parts) && err == nil; n++ {
		err = v.partition(ctx, parts[n], ranges[n])
	}
	found := omissions{}
	for subject, part := range map[string]verifiedPart{name + "-key": v.keys, name + "-value": v.values} {
		usesRegistry := part.isBorneOut || part.framed > part.other || v.registries.subjects[subject]
		for kind, where := range part.found {
			if usesRegistry || kind == omitGUID {
				found.add(kind, where)
			}
		}
		if usesRegistry {
			err = cmp.Or(err, v.unread, v.unopened)
		}
	}
	if findings = found.warnings(); err != nil {
		findings = append(findings, fmt.Sprintf("the schema ids of its records are not all checked: %v", err))
	}
	return findings
}

func (v *verifier) partition(ctx context.Context, p mirror.Partition, has mirror.Range) error {
	logs := v.env.Target.Logs
	for from := has.Start; from < has.End && has.Err == nil; {
		got := logs.Read(ctx, []mirror.Read{{Partition: p, From: from, MaxBytes: verifiedBytes}}, verifiedBytes, 0)[0]
		if got.Err != nil {
			now := logs.Ranges(ctx, []mirror.Partition{p})[0]
			if hasExpired := now.Err == nil && now.Start > from; !hasExpired {
				return got.Err
			}
			got = mirror.Records{Next: now.Start}
		}
		for _, b := range got.Batches {
			v.unopened = cmp.Or(v.unopened, v.batch(ctx, p, b, from, has.End))
		}
		if got.Next <= from {
			return fmt.Errorf("nothing can be read at offset %d of partition %d", from, p.Number)
		}
		from = got.Next
	}
	return has.Err
}

// batch takes the records in [from, to).
func (v *verifier) batch(ctx context.Context, p mirror.Partition, b record.Batch, from, to record.Offset) error {
	var reader record.Reader
	if err := reader.Open(b, maxBatchBytes); err != nil {
		return err
	}
	for r := new(record.Record); reader.Next(r); {
		switch {
		case r.Offset < from || r.Offset >= to:
		case slices.ContainsFunc(r.Headers, namesGUID):
			v.values.found[omitGUID] = p.Topic
		default:
			v.judge(ctx, &v.keys, r.Key, p, r.Offset)
			v.judge(ctx, &v.values, r.Value, p, r.Offset)
		}
	}
	return nil
}

// judge takes one key or value.
func (v *verifier) judge(ctx context.Context, part *verifiedPart, b []byte, p mirror.Partition, at record.Offset) {
	id, ok := schemaID(b)
	if !ok {
		if b != nil {
			part.other++
		}
		return
	}
	part.framed++
	one := sampledID{id, sure}
	switch {
	case part.isKey && (id > largeID || mayBeNumbers(b)):
		one.evidence = doubtfulKey
	case !part.isKey && (id > largeID || len(b) == numberBytes):
		one.evidence = doubtfulValue
	}
	hasRegistry := v.hasRegistry(ctx)
	isListed := v.registries.subjectsOf[id] != nil
	if one.evidence == sure {
		repeatsID := bytes.HasPrefix(part.last, b[:prefixBytes]) && !bytes.Equal(part.last, b)
		if part.isBorneOut = part.isBorneOut || isListed || repeatsID; !part.isBorneOut {
			part.last = append(part.last[:0], b...)
		}
	}
	if !hasRegistry {
		return
	}
	misfit := isListed && part.found[omitMisfit] == "" && v.decoder.rejects(id, payload{b[prefixBytes:], part.isKey})
	if kind, named := v.registries.judge(p.Topic, one, misfit); named && part.found[kind] == "" {
		part.found[kind] = fmt.Sprintf("%s (id %d in partition %d, offset %d)", p.Topic, id, p.Number, at)
	}
}

// hasRegistry reports whether IDs can be judged.
func (v *verifier) hasRegistry(ctx context.Context) bool {
	if v.decoder == nil && v.unread == nil {
		v.unread = v.readRegistry(ctx)
	}
	return v.unread == nil && !v.isGone
}

func (v *verifier) readRegistry(ctx context.Context) error {
	here := v.env.Target.Schemas
	state, err := here.State(ctx)
	if err != nil {
		return err
	}
	c, err := readRegistry(ctx, v.env)
	if err != nil {
		return err
	}
	if v.registries = registriesOf(c); !v.registries.copied {
		v.registries.addOwnIDs(ctx, here)
	}
	v.decoder, v.isGone = &decoder{languages: here.Languages(), content: c}, c.Origin == "" && state.Origin != ""
	return nil
}
