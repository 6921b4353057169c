package metasync

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/topology/connect"
)

// The source offsets of this part. Their notes are words that are only compared.
const (
	prefix = "meta/"

	prefixTopic = prefix + "topic/" // NAME: it was selected before all was promoted; the note is noteSelected or a promotedNote
	prefixGroup = prefix + "group/" // a digest of a group's name; the note has topicMarks: of its copied offsets, early starts and late copies
	prefixLate  = prefix + "late/"  // a topicMark: see reviewKey and copiesKey
	prefixGrown = prefix + "grown/" // a topicMark: see growth.go
	prefixACL   = prefix + "acl/"   // a digest of an ACL that the mirror has created
	prefixQuota = prefix + "quota/" // a digest of an entity and a limit; the note has the values that the mirror may have set
)

// positionsInStore limits one call of Env.Store.
const positionsInStore = 1000

// memory is what the mirror must know after a restart. In a request it cannot store, and changes only its own copy.
type memory struct {
	positions map[string]connect.Position
	store     func(context.Context, ...connect.Position) error
	surveyed  bool // the mirror has listed the other cluster's topics before
}

func newMemory(env *site.Env) *memory {
	m := &memory{positions: map[string]connect.Position{}, store: env.Store}
	for where, p := range env.Stored {
		if strings.HasPrefix(where, prefix) {
			m.positions[where] = p
		}
	}
	m.surveyed = len(m.keys(prefixTopic)) > 0
	return m
}

func (m *memory) has(key string) bool {
	_, ok := m.positions[key]
	return ok
}

func (m *memory) note(key string) string { return m.positions[key].Note }

func (m *memory) keys(prefix string) (keys []string) {
	for key := range m.positions {
		if strings.HasPrefix(key, prefix) {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys
}

// set returns when the notes are durable. It stores only those that differ.
func (m *memory) set(ctx context.Context, notes map[string]string) error {
	var changed []connect.Position
	for _, key := range slices.Sorted(maps.Keys(notes)) {
		if was, ok := m.positions[key]; !ok || was.Note != notes[key] {
			changed = append(changed, connect.Position{Where: key, At: connect.Mark{was.At[0] + 1}, Note: notes[key]})
		}
	}
	return m.write(ctx, changed)
}

// keepOnly forgets the other keys that have a prefix.
func (m *memory) keepOnly(ctx context.Context, prefix string, kept func(key string) bool) error {
	var gone []connect.Position
	for _, key := range m.keys(prefix) {
		if !kept(key) {
			gone = append(gone, connect.Position{Where: key, At: m.positions[key].At, Gone: true})
		}
	}
	return m.write(ctx, gone)
}

func (m *memory) write(ctx context.Context, positions []connect.Position) error {
	for some := range slices.Chunk(positions, positionsInStore) {
		if m.store != nil {
			if err := m.store(ctx, some...); err != nil {
				return fmt.Errorf("store what the mirror has copied: %w", err)
			}
		}
		for _, p := range some {
			if m.positions[p.Where] = p; p.Gone {
				delete(m.positions, p.Where)
			}
		}
	}
	return nil
}

// digest has 128 bits, so that nobody can choose an ACL in the other cluster that passes for a local one.
func digest(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:16])
}
