package schemasync

// Each context of Confluent's registry has its own IDs, and a record names only the ID. This registry has only the default context:
//
//	there                                          a record of orders with the ID 1
//	clicks-value = 1, :.east:orders-value = 1      would be decoded as a click here: a conflict, so that records wait
//	the same, and both are one schema              is decoded correctly
//	clicks-value = 1, :.east:com.shop.Order = 1    the subject names no topic, so only a sample of the records can show it
//
// Whether the producers of orders use that context cannot be seen. The user says so with keyUnchecked.

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/state/schema"
)

// contextConflict begins the text of a conflict that has its own remedy.
const contextConflict = "a schema context of the other registry has subjects of these topics"

// inContext reports whether a subject belongs to a context other than the default one.
func inContext(subject string) bool { return strings.HasPrefix(subject, ":.") }

// contextVersion is what is kept of a version in a context.
type contextVersion struct {
	subject string
	meaning
}

// meaning says which schema an ID stands for.
type meaning struct {
	id     schema.ID
	digest [sha256.Size]byte
}

func meaningOf(id schema.ID, s schema.Schema) meaning {
	if s.Type == "" {
		s.Type = schema.Avro
	}
	return meaning{id, sha256.Sum256(fmt.Appendf(nil, "%s %v %s", s.Type, s.References, s.Text))}
}

// topicOf returns the topic of a subject such as orders-value or :.east:orders-com.shop.Order. It is empty if there is none.
func topicOf(subject string) string {
	if inContext(subject) {
		_, subject, _ = strings.Cut(subject[1:], ":")
	}
	return subject[:max(0, strings.LastIndexByte(subject, '-'))]
}

// ambiguous returns the versions in contexts whose ID means another schema in the default context, or none.
func (c *content) ambiguous() []contextVersion {
	if len(c.inContexts) == 0 {
		return nil
	}
	meanings := make(map[meaning]bool, len(c.Versions))
	for _, v := range c.Versions {
		meanings[meaningOf(v.ID, v.Schema)] = true
	}
	return slices.DeleteFunc(slices.Clone(c.inContexts), func(v contextVersion) bool { return meanings[v.meaning] })
}

// addContextConflict makes the content a conflict if a topic that is, or is about to be, mirrored has an ambiguous version.
func addContextConflict(ctx context.Context, env *site.Env, c *content) error {
	versions := c.ambiguous()
	if len(versions) == 0 {
		return nil
	}
	checks, affected, uncopied := checkedTopics(env), map[string]bool{}, map[string]bool{}
	for _, v := range versions {
		name := topicOf(v.subject)
		switch t, exists := env.Target.Logs.Topic(name); {
		case name == "" || !checks(name):
		case !exists:
			uncopied[name] = true
		case t.Mirrored() && t.Origin.Mirror == env.Task.Connector:
			affected[name] = true
		}
	}
	// One registry often serves several clusters, with a context for each.
	if len(uncopied) > 0 && env.Source != nil {
		listing, err := site.ListTopics(ctx, env.Source, slices.Sorted(maps.Keys(uncopied)))
		if err != nil {
			return err
		}
		for name := range uncopied {
			if err := listing.Topics[name].Err; err == nil || errors.Is(err, kerr.LeaderNotAvailable) {
				affected[name] = true
			}
		}
	}
	if len(affected) > 0 {
		// Through REST, a new subject is found only at a refresh, and its first records may have passed by then.
		c.misread = slices.Sorted(maps.Keys(affected))
		c.Conflicts = []string{fmt.Sprintf("%s, whose records, including any that are copied already, would be decoded with wrong schemas "+
			"here: %s",
			contextConflict, listed(c.misread, namesInWarning))}
	}
	return nil
}
