package observe

import (
	"slices"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/millstream-io/millstream/cluster/internal/memory"
)

// Goal: the metrics say who holds a share, whatever the holder is called. Method: two users whose names are not UTF-8.
func TestMemoryHolders(t *testing.T) {
	b := memory.New(memory.Divide(memory.Settings{Limit: 1 << 30}))
	b.Responses.Account("User:\xfe").Force(1000)
	b.Responses.Account("User:\xff").Force(234)
	r := prometheus.NewPedanticRegistry()
	r.MustRegister(memoryCollector(func() memory.Report { return b.Report(memory.Measured{State: map[string]int64{"fraud": 7}}) }))
	families, err := r.Gather()
	if err != nil {
		t.Fatal(err)
	}
	var held []float64
	for _, f := range families {
		for _, m := range f.Metric {
			if f.GetName() == "millstream_memory_held_bytes" {
				held = append(held, m.GetGauge().GetValue())
			}
		}
	}
	if !slices.Equal(held, []float64{1234, 7}) {
		t.Errorf("the holders have %v", held)
	}
}
