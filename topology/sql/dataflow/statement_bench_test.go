package dataflow_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/sql/dataflow"
	"github.com/millstream-io/millstream/topology/topologytest"
)

// BenchmarkStatement runs statements on both planners. One operation is 2,000 records.
func BenchmarkStatement(b *testing.B) {
	for _, query := range [][2]string{
		{"filter", "STREAM out AS SELECT s, k, n FROM loose WHERE n >= 750"},
		{"fraud", "STREAM out AS SELECT k, count(*) FROM loose WINDOW TUMBLING (SIZE 1 MINUTE) GROUP BY k HAVING count(*) > 3"},
		{"sum", "TABLE out AS SELECT k, sum(n) FROM loose GROUP BY k"},
		{"lookup", "STREAM out AS SELECT l.n, t.s FROM loose l LEFT JOIN texts t ON l.k = t.k"},
	} {
		for i, compile := range []func(*shop, string, dataflow.Options) error{(*shop).compileLegacy, (*shop).compileStatement} {
			b.Run(fmt.Sprintf("%s/planner=%d", query[0], i+1), func(b *testing.B) {
				s, records := newKSQLShop(b, 2), make([]record.Record, 2000)
				s.check(compile(s, "CREATE "+query[1], dataflow.Options{}))
				s.start()
				for i := range records {
					records[i].Value = fmt.Appendf(nil, `{"k":"4000-1234-5678-%04d","n":%d,"s":"merchant"}`, i%1500, i%1000)
				}
				ms := s.driver.Now().Add(-1000 * time.Hour).UnixMilli()
				b.ReportAllocs()
				for b.Loop() {
					for i := range records {
						ms += 10
						records[i].TimestampMs = ms
					}
					topologytest.SendRaw(s.driver, "loose", records...)
				}
			})
		}
	}
}
