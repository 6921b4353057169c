package schemajson

import "testing"

// Goal: the shortcut passes each infinity, and no usual key. Method: all texts, in a tombstone and in a row that has them too.
func TestKeyWithInfinities(t *testing.T) {
	for _, i := range infinityTexts {
		key := []byte(`{"a":` + i.text + `}`)
		if string(KeyWithInfinities(key, nil)) != `{"a":`+i.word+`}` || string(KeyWithInfinities(key, key)) != string(key) {
			t.Errorf("%s", key)
		}
	}
	for _, key := range []string{`{"a":12345678}`, `"2020-01-01"`, `"12345678-1234-1234-1234-123456789012"`, `1234567-`} {
		if hasLongYear([]byte(key)) {
			t.Error(key)
		}
	}
}
