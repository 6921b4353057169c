package capturestate

import (
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/proto/record"
)

// Goal: the header of a stored truncation keeps its meaning. Method: read a sample, and write it again.
func TestStoredEnds(t *testing.T) {
	sample, err := os.ReadFile("../../../tests/stored/testdata/capture-ends-1.txt")
	if err != nil {
		t.Fatal(err)
	}
	key, value, _ := strings.Cut(strings.TrimSpace(string(sample)), " ")
	h := record.Header{Key: key, Value: []byte(value)}
	if ends := Ends([]record.Header{h}); !slices.Equal(ends, []record.Offset{12, 0, 7}) || !reflect.DeepEqual(EndsHeader(ends), h) {
		t.Errorf("got %v", ends)
	}
}
