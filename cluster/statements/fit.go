package statements

import (
	"cmp"
	"errors"
	"slices"

	"github.com/millstream-io/millstream/cluster/internal/querymemory"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/row"
	sqlsource "github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// fit checks a declaration against the newest records of its topic. If no key format is named, it adopts the one that change data
// capture has written, and it warns about all other records that cannot be read. An unavailable topic is not checked.
// old is the declaration that is replaced, or nil. It fails only for lack of memory.
func (b *binder) fit(c *syntax.Create, s *sql.Source, old *source) error {
	if b.before != nil || len(b.step.topics) > 0 || !b.may(access.Read, topicNamed(s.Topic)) {
		return nil
	}
	records, err := b.sampler.newest(s.Topic, fitTime)
	if errors.Is(err, querymemory.ErrFull) {
		return err
	}
	if err != nil {
		b.remark("the declaration is not checked against the records of topic %s: %v", s.Topic, err)
		return nil
	}
	if _, named := written(c, "FORMAT", "KEY_FORMAT"); (!named || s.KeyFormat == "JSON") && s.WrapsKeys(b.formats, records) {
		s.KeyFormat, s.WrappedKey = "JSON", true
		field := syntax.QuoteName(s.KeySpec().Columns[0].Name)
		b.remark("the keys of topic %s are JSON objects with the field %s, and are read so", s.Topic, field)
	}
	records = b.sinceTruncation(*s, records)
	m, err := s.Fit(b.formats, records)
	if err != nil || m.KeyErr == nil && m.ValueErr == nil {
		return nil
	}
	part, n := "values", m.Values
	if m.KeyErr != nil {
		part, n = "keys", m.Keys
	}
	advice := "no declaration was found that reads them all"
	replaces := old != nil && old.Topic == s.Topic
	if m.KeyErr != nil && replaces && len(old.KeyColumns()) > 0 && b.readsKeys(old.Source, records) {
		advice = "the former key reads them: " + describedKey(old.Source)
	} else if m.KeyErr == nil && replaces && !old.Inferred && b.seesStatement(old) && b.readsValues(old.Source, records) {
		advice = "the former declaration reads them, so run it with OR REPLACE: " + old.statementWithTopic() + ";"
	} else if better, ok := b.fitting(*s, m, records); ok {
		advice = "this declaration reads them: " + declaration(better) + ";"
	}
	b.remark("warning: the %s of %d of the newest %d records of topic %s cannot be read so: %v; %s", part, n, len(records), s.Topic,
		cmp.Or(m.KeyErr, m.ValueErr), advice)
	return nil
}

// warnOfTextKeys checks the keys of a new query's inputs, whose topics may have been empty when they were declared.
func (b *binder) warnOfTextKeys(inputs []sql.Source) {
	for _, s := range inputs {
		if b.before != nil || !sqlsource.HasBinaryKey(s) || !b.may(access.Read, topicNamed(s.Topic)) {
			continue
		}
		var keys sqlsource.KeySurvey
		records, _ := b.sampler.newest(s.Topic, fitTime) // an unavailable topic shows in the query's status
		for _, r := range records {
			keys.Add(&s, r.Key)
		}
		if warning := keys.Warning(&s); warning != "" {
			b.remark("warning: %s", warning)
		}
	}
}

// fitting searches for a declaration that reads all records, keeping the parts of s that work.
func (b *binder) fitting(s sql.Source, m sql.Misfit, records []sql.Record) (sql.Source, bool) {
	if _, ok := b.engine.actorTypeOf(s.Topic); ok {
		whole := actorSource(s.Name, s.Topic)
		err := b.fillActors(&whole)
		return whole, err == nil
	}
	if has, _ := b.hasChangeEvents(s.Topic); has { // the sampler has the records already
		captured := s
		captured.KeyFormat, captured.ValueFormat = sqlsource.DebeziumFormat, sqlsource.DebeziumFormat
		if m, err := captured.Fit(b.formats, b.sinceTruncation(captured, records)); err == nil && m.KeyErr == nil && m.ValueErr == nil {
			return captured, true
		}
	}
	if m.ValueErr != nil {
		s.Columns = slices.DeleteFunc(slices.Clone(s.Columns), func(c sql.Column) bool { return !c.Key })
		s.ValueFormat, s.Unwrapped, s.Timestamp, s.TimestampFormat = "JSON", false, "", ""
		if _, err := b.fillValue(&s, true); err != nil {
			s.ValueFormat, s.Columns = "KAFKA", append(s.Columns, sql.Column{Column: row.Column{Name: "value", Type: row.Of(row.Varchar)}})
		}
	}
	for _, candidate := range append([]sql.Source{s}, b.otherKeys(s, records)...) {
		if m, err := candidate.Fit(b.formats, records); err == nil && m.KeyErr == nil && m.ValueErr == nil {
			return candidate, true
		}
	}
	return s, false
}

// otherKeys lists variants of s with other keys, the closest first: in another format, with the keys' own fields, as a number,
// and as text.
func (b *binder) otherKeys(s sql.Source, records []sql.Record) (all []sql.Source) {
	with := func(name string, key []row.Column, wrapped bool) {
		other := s
		other.KeyFormat, other.WrappedKey, other.Columns = name, wrapped && len(key) == 1, nil
		for _, c := range key {
			other.Columns = append(other.Columns, sql.Column{Column: c, Key: true, OnlyInKey: true})
		}
		for _, c := range s.Columns {
			if !c.Key && !slices.ContainsFunc(key, func(k row.Column) bool { return fold(k.Name) == fold(c.Name) }) {
				other.Columns = append(other.Columns, c)
			}
		}
		all = append(all, other)
	}
	declared := s.KeySpec().Columns
	if len(declared) == 0 {
		return nil
	}
	with("JSON", declared, false)
	with("KAFKA", declared, false)
	var keys [][]byte
	for _, r := range records {
		if r.Key != nil {
			keys = append(keys, r.Key)
		}
	}
	if columns, err := format.Infer(keys); err == nil && len(columns) > 0 {
		with("JSON", columns, true)
	}
	for name, f := range b.formats {
		if registered, ok := f.(format.Registered); ok {
			if spec, ok, _ := b.sampler.lookUp(registered, s.Topic, true); ok {
				with(name, spec.Columns, !spec.Unwrapped)
			}
		}
	}
	for _, kind := range []row.Kind{row.Int, row.BigInt, row.Varchar} { // any bytes can be read as text
		with("KAFKA", []row.Column{{Name: declared[0].Name, Type: row.Of(kind)}}, false)
	}
	return all
}
