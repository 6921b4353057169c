package schemasync

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strings"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/state/schema"
)

// source is the other registry. It is not safe for concurrent use. here is the last known state of the copy, and may be zero.
type source interface {
	// end returns the position that a copy needs to have every schema.
	end(ctx context.Context, here mirror.SchemaState) (mark, error)
	// read returns all versions. The origin is empty if there is no registry.
	read(ctx context.Context, here mirror.SchemaState) (*content, error)
	// readSettings completes the content of read with the levels of up to most subjects, which take turns. It names a failure in
	// the content, since no record depends on a level.
	readSettings(ctx context.Context, c *content, most int)
	// removed returns those of some versions that c lacks because they are permanently deleted.
	removed(ctx context.Context, c *content, absent []schema.Version) []schema.Version
	close()
}

func newSource(env *site.Env) (source, error) {
	if env.Task.Config[keyURL] != "" {
		return newRESTSource(env.Task)
	}
	return newTopicSource(env), nil
}

// mark is a position in a registry. The origin is empty if there is no registry.
type mark struct {
	origin   string
	position int64
}

func (m mark) reachedBy(here mirror.SchemaState) bool {
	return here.Origin == m.origin && here.Position >= m.position && here.Stopped == ""
}

// originOf is short, since every copied version stores it, and does not reveal a URL.
func originOf(parts ...string) string {
	sum := sha256.Sum256([]byte(strings.Join(parts, "\x00")))
	return hex.EncodeToString(sum[:8])
}

// content is what one read has found.
type content struct {
	schema.Snapshot
	inContexts []contextVersion
	misread    []string // the topics that a context makes a conflict
	omitted    omissions

	hosted   bool // it is read through REST
	probed   bool // and was too large to be listed whenever records waited
	requests int  // that it has cost then
}

func (c *content) mark() mark { return mark{c.Origin, c.Position} }

type place struct {
	subject string
	number  schema.Number
}

func placeOf(v schema.Version) place { return place{v.Subject, v.Number} }

// mostEntries bounds the versions and settings that are read.
const mostEntries = 2 * schema.MaxVersions

// checkSize allows for the escapes of JSON, and for what is not copied.
func checkSize(entries int, bytes int64, here mirror.SchemaState) error {
	most := here.MaxBytes
	if most == 0 {
		most = schema.MaxBytes
	}
	if entries > mostEntries || bytes > 2*most {
		return fmt.Errorf("the other registry is larger than this one may be, which is %d versions and %d bytes: "+
			"delete versions there permanently, or give every node more memory", schema.MaxVersions, most)
	}
	return nil
}

func isLevel(l schema.Level) bool {
	_, _, err := new(schema.Registry).SetLevel(schema.Global, l)
	return err == nil
}
