package statements

import (
	"context"
	"reflect"

	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/format"
)

// warnOfRejectedSchemas is for a replacement after which the registry rejects the schema that a write needs. It cannot refuse, because
// the declaration is valid for reading. One that could not write before is only read, and gets no warning.
func (b *binder) warnOfRejectedSchemas(old, next sql.Source) {
	if b.before != nil || !b.may(access.Write, topicNamed(next.Topic)) {
		return
	}
	ctx, cancel := context.WithTimeout(b.sampler.ctx, fitTime)
	defer cancel()
	rejection := func(name string, spec format.Spec) error {
		if f, ok := b.formats[name].(format.Registered); ok && len(spec.Columns) > 0 {
			if err := f.Register(ctx, spec, true); schema.CodeOf(err) == schema.Incompatible { // a write reports any other error
				return err
			}
		}
		return nil
	}
	check := func(oldFormat, nextFormat string, was, is format.Spec) {
		if oldFormat == nextFormat && reflect.DeepEqual(was, is) {
			return
		}
		if err := rejection(nextFormat, is); err != nil && rejection(oldFormat, was) == nil {
			b.remark("%swrites to %s will fail: %v", warningPrefix, called(next), err)
		}
	}
	check(old.KeyFormat, next.KeyFormat, old.KeySpec(), next.KeySpec())
	check(old.ValueFormat, next.ValueFormat, old.ValueSpec(), next.ValueSpec())
}
