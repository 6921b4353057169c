package lint

import (
	"slices"
	"testing"
)

// Goal: the list of what doors may import is no longer than they need. Method: look for an import behind each entry; a tree
// with one door that needs little shows that the search finds what is idle.
func TestDoorsNeedWhatTheyMay(t *testing.T) {
	_, all := moduleSources(t)
	for _, entry := range idle(all) {
		t.Errorf("doors.go: %s is not needed any more: delete it", entry)
	}
	one := parsed(t, "cluster/gateway/http/a.go", `package http; import _ "`+module+`/cluster/broker"`)
	found := idle(one)
	if slices.Contains(found, "cluster/gateway/http → cluster/broker") || !slices.Contains(found, "cluster/gateway/http → proto/fault") {
		t.Errorf("found %v", found)
	}
}
