package host

import (
	"cmp"

	"github.com/millstream-io/millstream/cluster/app/trace"
)

// Traces responds for those of the requested applications that run here. If it switches tracing on, every record written after it
// returns is traced. It does not block.
func (h *Host) Traces(q trace.Request) (all []trace.Response) {
	for _, name := range q.Apps {
		if v := h.find(name); v != nil {
			t := v.traces.Answer(h.c.Now(), q)
			t.App = name
			all = append(all, t)
		}
	}
	if q.SwitchOn {
		var books []*trace.Book
		for _, v := range h.all() {
			books = append(books, v.traces)
		}
		trace.Share(h.c.Now(), books, cmp.Or(h.c.TraceBytes, trace.MaxBytes))
	}
	return all
}
