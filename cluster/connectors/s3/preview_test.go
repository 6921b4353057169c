package s3

import (
	"fmt"
	"testing"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/connecttest"
)

// Goal: a preview ends with the folder, also if that takes several listings. Method: ask for one record more than there is.
func TestPreviewEndsWithTheFolder(t *testing.T) {
	for _, objects := range []int{0, 2, 101} {
		w := newWorld(t)
		for i := range objects {
			w.put(fmt.Sprint("object-", i), "line\n")
		}
		task := w.task(Source(), connect.Config{"topic": "t"})
		task.Preview = true
		if got := connecttest.Read(t, Source(), task, nil).Next(objects + 1); len(got) != objects {
			t.Errorf("%d objects have given %d records", objects, len(got))
		}
	}
}
