package operator

import "github.com/millstream-io/millstream/topology/sql/row"

// Values emits constant rows once, in partition 0, and ignores its input.
type Values struct {
	Rows     []row.Row
	Computed []Map
}

// Apply implements Operator.
func (Values) Apply(*Task, Change) {}

// Start implements Starter.
func (v Values) Start(t *Task) {
	key := exactKey(nil, nil)
	if _, _, done := t.Get(key); done || t.Partition != 0 {
		return
	}
	t.Put(key, []byte{})
	for _, r := range v.Rows {
		t.Emit(Change{New: concat(r, nil)})
	}
	for _, compute := range v.Computed {
		r, err := compute(nil)
		t.Fail(err)
		t.Emit(Change{New: r})
	}
}
