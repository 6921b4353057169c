package nats

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
)

// Goal: a login is read whatever its credentials are, never from a part of its line, and prints without them. Method: random
// credentials from a seed, and a random beginning of each line.
func TestParseLogin(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	word := func(most int) string {
		letters := make([]rune, random.IntN(most))
		for i := range letters {
			letters[i] = []rune("ab \"\\\r\n{ü")[random.IntN(9)]
		}
		return "secret" + string(letters)
	}
	for range 100 {
		want := Credentials{word(20), word(20), word(6000)}
		text, err := json.Marshal(want)
		if err != nil {
			t.Fatal(err)
		}
		line := "connect " + string(text) + "\r\n"
		got, size, err := ParseLogin([]byte(line + Ping))
		if got != (Login{DefaultConnect(), want}) || size != len(line) || err != nil || strings.Contains(fmt.Sprintf("%+v", got), "secret") {
			t.Fatalf("%q: %+v, %d, %v", line, got, size, err)
		}
		if _, size, err := ParseLogin([]byte(line[:random.IntN(len(line))])); size != 0 || err != nil {
			t.Fatalf("a part of %q: %d, %v", line, size, err)
		}
	}
}

// Goal: what is no login is rejected as soon as that can be told. Method: a table.
func TestParseLoginRefuses(t *testing.T) {
	for input, want := range map[string]error{
		"P":                        ErrAuthorization,
		"\r\n":                     ErrAuthorization,
		"CONNECT {\r\n":            ErrUnknownOperation,
		"CONNECT {\"pass\":1}\r\n": ErrUnknownOperation,
		"CONNECT " + strings.Repeat(" ", MaxLoginBytes) + "{}\r\n": ErrLongLine,
	} {
		if _, _, err := ParseLogin([]byte(input)); err != want {
			t.Errorf("%.30q: %v, want %v", input, err, want)
		}
	}
}
