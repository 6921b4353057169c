package schemasync

// A sample can miss a rare ID, and the one record that it decodes may fit a wrong schema by chance. So a verification judges the IDs of
// every batch of the copies as review.go does, and decodes all their records. It remembers only the first finding of each kind.

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/record"
)

// verifiedBytes is the size of each read.
const verifiedBytes = 1 << 20

// Verify adds what is wrong with the schema IDs of records to the details of the topics that are mirrored and checked. That leaves their
// verdicts as they are: the originals have the same bytes.
func Verify(ctx context.Context, env *site.Env, verified []mirror.VerifiedTopic) {
	if !copiesSchemas(env) {
		return
	}
	checks, v := checkedTopics(env), verifier{env: env}
	for i := range verified {
		if t, exists := env.Target.Logs.Topic(verified[i].Name); exists && t.Mirrored() && checks(t.Name) {
			verified[i].Details = append(verified[i].Details, v.topic(ctx, t)...)
		}
	}
}

// verifier reads the registry only if a record needs it.
type verifier struct {
	env        *site.Env
	registries registries
	decoder    *decoder // nil until the registry is read
	unread     error    // of the registry, which is then not asked again
	// isFresh means that the registry was read after the ends of the present topic, so that it has the IDs of all its records.
	isFresh bool
	found   map[omission]string // in the present topic
}

func (v *verifier) topic(ctx context.Context, t mirror.Topic) (details []string) {
	parts := make([]mirror.Partition, t.Partitions)
	for n := range parts {
		parts[n] = t.Partition(n)
	}
	v.found, v.isFresh = map[omission]string{}, false
	for n, has := range v.env.Target.Logs.Ranges(ctx, parts) {
		if err := v.partition(ctx, parts[n], has); err != nil {
			details = append(details, fmt.Sprintf("the schema ids of its records are not all checked: %v", err))
			break
		}
	}
	for _, kind := range slices.Sorted(maps.Keys(v.found)) {
		details = append(details, omissions{kind: {v.found[kind]: true}}.warnings()...)
	}
	return details
}

func (v *verifier) partition(ctx context.Context, p mirror.Partition, has mirror.Range) error {
	for from := has.Start; from < has.End && has.Err == nil; {
		got := v.env.Target.Logs.Read(ctx, []mirror.Read{{Partition: p, From: from, MaxBytes: verifiedBytes}}, verifiedBytes, 0)[0]
		if got.Err != nil {
			now := v.env.Target.Logs.Ranges(ctx, []mirror.Partition{p})[0]
			if hasExpired := now.Err == nil && now.Start > from; !hasExpired {
				return got.Err
			}
			got = mirror.Records{Next: now.Start}
		}
		for _, b := range got.Batches {
			if b.BaseOffset() >= has.End {
				break
			}
			if err := v.batch(ctx, p, b); err != nil {
				return err
			}
		}
		if got.Next <= from {
			return fmt.Errorf("nothing can be read at offset %d of partition %d", from, p.Number)
		}
		from = got.Next
	}
	return has.Err
}

func (v *verifier) batch(ctx context.Context, p mirror.Partition, b record.Batch) error {
	for one := range idsOf(b) {
		isUnknown := v.decoder == nil || v.registries.copied && v.registries.subjectsOf[one.id] == nil
		if isUnknown && !v.isFresh {
			if err := v.readRegistry(ctx); err != nil {
				return err
			}
		}
		at, misfit := b.BaseOffset(), false
		if v.found[omitMisfit] == "" {
			at, misfit = v.firstMisfit(b, one)
		}
		if kind, named := v.registries.judge(p.Topic, one, misfit); named && v.found[kind] == "" {
			v.found[kind] = fmt.Sprintf("%s (id %d in partition %d, from offset %d)", p.Topic, one.id, p.Number, at)
			if kind == omitGUID {
				v.found[kind] = p.Topic
			}
		}
	}
	return nil
}

func (v *verifier) readRegistry(ctx context.Context) error {
	if v.unread != nil {
		return v.unread
	}
	c, err := readRegistry(ctx, v.env)
	if v.unread = err; err != nil {
		return err
	}
	here := v.env.Target.Schemas
	if v.registries = registriesOf(c); !v.registries.copied {
		v.registries.addOwnIDs(ctx, here)
	}
	v.decoder, v.isFresh = &decoder{languages: here.Languages(), content: c}, true
	return nil
}

// firstMisfit returns the offset of the first record whose key or value has an ID, and does not fit its schema; or else that of the batch.
func (v *verifier) firstMisfit(b record.Batch, one sampledID) (_ record.Offset, found bool) {
	var reader record.Reader
	if v.registries.subjectsOf[one.id] == nil || reader.Open(b, maxBatchBytes) != nil {
		return b.BaseOffset(), false
	}
	rejects := func(framed []byte, isKey bool) bool {
		id, ok := schemaID(framed)
		return ok && id == one.id && v.decoder.rejects(id, payload{framed[prefixBytes:], isKey})
	}
	for r := new(record.Record); reader.Next(r); {
		if one.evidence != doubtfulValue && rejects(r.Key, true) || one.evidence != doubtfulKey && rejects(r.Value, false) {
			return r.Offset, true
		}
	}
	return b.BaseOffset(), false
}
