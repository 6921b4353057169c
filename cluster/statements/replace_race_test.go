//go:build node || integration

package statements_test

import (
	"fmt"
	"sync"
	"testing"

	"github.com/millstream-io/millstream/cluster"
)

// Goal: a replacement that loses a race for the catalog is not refused for the topic that it has just created. Method: change the
// catalog meanwhile.
func TestReplaceAfterLostRace(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do(sales)
		for i := range 5 {
			var both sync.WaitGroup
			both.Go(func() {
				for j := range 10 {
					w.do(fmt.Sprintf("CREATE VIEW other_%d_%d AS SELECT amount FROM sales", i, j))
				}
			})
			both.Go(func() {
				w.do(fmt.Sprintf("CREATE OR REPLACE MATERIALIZED VIEW v AS SELECT sum(amount + %d) AS n FROM sales", i))
			})
			both.Wait()
		}
	})
}
