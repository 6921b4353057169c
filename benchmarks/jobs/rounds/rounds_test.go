//go:build integration

package rounds

import "testing"

// The check of the results finds a word that is missing, one that is counted too often, and one that was never sent.
func TestWrongCountsAreFound(t *testing.T) {
	sent := map[string]int64{"a": 1, "b": 2}
	if err := (counts{sent, sent}).differ(); err != nil {
		t.Error(err)
	}
	for _, reported := range []map[string]int64{{"a": 1}, {"a": 1, "b": 3}, {"a": 1, "b": 2, "c": 1}} {
		if (counts{sent, reported}).differ() == nil {
			t.Errorf("%v passes for %v", reported, sent)
		}
	}
}
