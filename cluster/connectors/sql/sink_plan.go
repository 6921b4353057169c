package sql

// Most records of a batch have the same fields, so decide would find the same key, verb and columns for each. The first is decided as
// usual, and compiled into a plan for the others. A plan lasts for one batch and one state of its table, so nothing can outdate it.
//
// Invariant: a plan gives what decide and cell give. It has no errors or warnings of its own: whatever is unusual takes the general path.

import (
	"slices"

	"github.com/millstream-io/millstream/topology/connect/data"
)

// maxPlans bounds the edits of a table and batch that are compiled.
const maxPlans = 8

// plan converts the edits that are like its model.
type plan struct {
	model    *edit
	table    *table
	sources  []fieldSource // of each field of an edit
	inPlace  bool          // the fields are the row
	twins    [][2]int      // the indexes of a column of the key in the row, and in the record's key
	columns  []string
	converts []conversion
}

// fieldSource is the index of a field in the row, or in the record's key.
type fieldSource struct {
	index int
	inKey bool
}

// compile returns the plan for a decided edit, or nil if the decision may depend on more than plan.matches compares.
func (s *sink) compile(e *edit, t *table) *plan {
	if t == nil || e.otherKey || e.ownKeys > 0 || len(e.fields) == 0 || s.task.Config["pk.mode"] == "kafka" {
		return nil
	}
	key, own := e.fields[:e.keys], s.recordKey(e)
	if !s.isPrimary(key, t) || len(key) > 0 && own != nil && (len(own) != len(key) || !s.hasAll(own, key)) {
		return nil
	}
	p := &plan{model: e, table: t, inPlace: len(e.fields) == len(e.row)}
	for i, f := range e.fields {
		c, exists := t.columns[s.db.folded(f.name)]
		from := fieldSource{index: s.onlyIndex(e.row, f.name)}
		if _, inRow := s.find(e.row, f.name); i < e.keys && (!inRow || s.task.Config["pk.mode"] == "record_key") {
			from = fieldSource{s.onlyIndex(own, f.name), true}
		}
		if !exists || from.index < 0 || slices.Contains(p.columns, c.Name) {
			return nil
		}
		if inKey := slices.IndexFunc(own, func(k field) bool { return s.sameName(k.name, f.name) }); i < e.keys && !from.inKey && inKey >= 0 {
			p.twins = append(p.twins, [2]int{from.index, inKey})
		}
		p.inPlace = p.inPlace && from == fieldSource{index: i} && e.row[i].name == f.name
		p.sources, p.columns, p.converts = append(p.sources, from), append(p.columns, c.Name), append(p.converts, s.db.conversionFor(c))
	}
	if !p.matches(e) {
		return nil
	}
	return p
}

// onlyIndex returns -1 unless exactly one field has a name.
func (s *sink) onlyIndex(fields []field, name string) int {
	i := slices.IndexFunc(fields, func(f field) bool { return s.sameName(f.name, name) })
	if _, again := s.find(fields[i+1:], name); again {
		return -1
	}
	return i
}

// matches reports whether an edit differs from the model only in values, of which none in a key is null.
func (p *plan) matches(e *edit) bool {
	m := p.model
	if e.op != m.op || e.deleted || e.half || e.noted || e.partial != m.partial || e.captured != m.captured || len(e.row) != len(m.row) ||
		e.record.Place.Topic != m.record.Place.Topic || !sameKeyFields(e.record.Key.Tree, m.record.Key.Tree) {
		return false
	}
	for i := range e.row {
		if e.row[i].name != m.row[i].name {
			return false
		}
	}
	key, _ := e.record.Key.Tree.(data.Object)
	for _, at := range p.twins {
		if at[1] < len(key) && isOtherValue(e.row[at[0]].value.Tree, key[at[1]].Value) { // checkKeyValues may warn
			return false
		}
	}
	return !slices.ContainsFunc(p.sources[:m.keys], func(from fieldSource) bool { return !from.inKey && e.row[from.index].value.Tree == nil })
}

func sameKeyFields(key, model any) bool {
	if _, isMap := key.(data.Map); isMap || (key == nil) != (model == nil) {
		return false
	}
	a, isObject := key.(data.Object)
	b, wasObject := model.(data.Object)
	return isObject == wasObject && slices.EqualFunc(a, b, func(a, b data.Member) bool { return a.Name == b.Name && a.Value != nil })
}

// decideByPlan is decide for an edit that matches one of the plans. It reports false for any other.
func (s *sink) decideByPlan(e *edit, plans []*plan) bool {
	i := slices.IndexFunc(plans, func(p *plan) bool { return p.matches(e) })
	if e.plan = nil; i < 0 {
		return false
	}
	p := plans[i]
	e.plan, e.verb, e.keys, e.otherKey, e.ownKeys, e.fields = p, p.model.verb, p.model.keys, false, 0, e.row
	if p.inPlace {
		return true
	}
	e.fields = s.buffers.fields.take(len(p.sources))
	for i, from := range p.sources {
		if e.fields[i].name = p.model.fields[i].name; from.inKey {
			e.fields[i].value = e.record.Key.Member(from.index)
		} else {
			e.fields[i].value = e.row[from.index].value
		}
	}
	return true
}

// fitByPlan is fit for an edit with a plan for the table.
func (s *sink) fitByPlan(e *edit, t *table) (err error) {
	e.columns, e.cells = e.plan.columns, s.buffers.cells.take(len(e.fields))
	for i, convert := range e.plan.converts {
		f := &e.fields[i]
		if f.value.Tree == nil {
			continue
		}
		if isPlain(f.value) {
			e.cells[i] = convert(f.value)
		}
		if e.cells[i] == nil {
			if e.cells[i], err = s.fitField(e, *f, t.columns[s.db.folded(f.name)], t); err != nil {
				return err
			}
		}
	}
	return nil
}
