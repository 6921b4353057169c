package saslprep

import (
	"bytes"
	"reflect"
	"testing"

	"github.com/millstream-io/millstream/proto/access"
)

// Goal: a password is prepared as by libpq. Method: the examples of RFC 4013, and the cases in which libpq keeps the bytes.
func TestPrepare(t *testing.T) {
	for typed, want := range map[string]string{
		"user": "user", "I\u00adX": "IX", "\u00aa": "a", "\u2168": "IX", "a\u00a0b": "a b", "e\u0301": "\u00e9", "a\u200bb": "a b",
		"\u00a0\u0007": "\u00a0\u0007", "\u0627\u00a01": "\u0627\u00a01", "\u00a0\xff": "\u00a0\xff", "\u00ad": "\u00ad",
		"\u00a0\U0001f600": "\u00a0\U0001f600",
	} {
		if got := prepare(typed); got != want {
			t.Errorf("%+q: %+q, want %+q", typed, got, want)
		}
	}
}

// Goal: a companion yields the keys of the normalized password, and only with its own credential. Method: compare with keys that are
// derived directly; then use it with the credential of a later password.
func TestCompanion(t *testing.T) {
	changesFor := func(m access.Mechanism, password string) []access.UserChange {
		c, err := access.NewCredential(m, password, access.DefaultIterations)
		if err != nil {
			t.Fatal(err)
		}
		all, err := Changes(access.UserChange{Name: "ann", Set: []access.Credential{c}}, password)
		if err != nil {
			t.Fatal(err)
		}
		return all
	}
	all := changesFor(access.ScramSHA256, "a\u00a0b")
	own, companion := all[0].Set[0], all[1].Set[0]
	want, err := access.Derive(access.ScramSHA256, "a b", own.Salt, own.Iterations)
	if err != nil || !reflect.DeepEqual(Normalized(own, companion), want) {
		t.Errorf("the keys are not those of the normalized password: %v", err)
	}
	if bytes.Equal(companion.StoredKey, want.StoredKey) || bytes.Equal(companion.Salt, own.Salt) {
		t.Error("the companion has the real key or salt")
	}
	later := changesFor(access.ScramSHA256, "another")
	if bytes.Equal(Normalized(later[0].Set[0], companion).StoredKey, want.StoredKey) {
		t.Error("the companion outlives its password")
	}
	if len(later) != 1 || len(changesFor(access.ScramSHA512, "a\u00a0b")) != 1 {
		t.Error("there is a companion that PostgreSQL's clients cannot need")
	}
	if !IsCompanion(all[1].Name) || IsCompanion(namePrefix+"ann") {
		t.Errorf("%s is not told from a user's name", all[1].Name)
	}
}
