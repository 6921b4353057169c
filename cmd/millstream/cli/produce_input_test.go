//go:build node || integration

package cli

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unicode/utf16"
)

// orders are what people save in many ways: four records, the third is empty.
const orders = "{\"id\":1,\"city\":\"Zürich\"}\n{\"id\":2}\n\n{\"id\":3,\"city\":\"東京\"}\n"

func inUTF16(order binary.AppendByteOrder, text string) string {
	var b []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		b = order.AppendUint16(b, unit)
	}
	return string(b)
}

// pieces reads all of an input.
func pieces(in *input) (got []string, err error) {
	for {
		piece, more, err := in.next()
		if err != nil || !more {
			return got, err
		}
		got = append(got, string(piece))
	}
}

// Goal: text gives the same records however it is saved, what is not marked stays as it is or is rejected with an option that
// helps, and nothing is garbled in silence. Method: the same orders in many encodings, read in small pieces.
func TestTextAsPeopleSaveIt(t *testing.T) {
	windows := strings.ReplaceAll(orders, "\n", "\r\n")
	want := strings.Split(strings.TrimSuffix(orders, "\n"), "\n")
	tests := []struct {
		name, encoding, text string
		want                 []string
		err                  string
		doubt                bool
	}{
		{name: "plain", text: orders, want: want},
		{name: "no line end at the end", text: strings.TrimSuffix(orders, "\n"), want: want},
		{name: "Notepad", text: "\ufeff" + windows, want: want},
		{name: "PowerShell", text: inUTF16(binary.LittleEndian, "\ufeff"+windows), want: want},
		{name: "big-endian", text: inUTF16(binary.BigEndian, "\ufeff"+windows), want: want},
		{name: "UTF-32", text: "\xff\xfe\x00\x00a\x00\x00\x00\n\x00\x00\x00", want: []string{"a"}},
		{name: "a mark wins", encoding: "latin1", text: "\ufeff" + windows, want: want},
		{name: "unmarked", text: inUTF16(binary.LittleEndian, "id\r\n1\r\n"), err: "--encoding utf-16le"},
		{name: "named", encoding: "utf-16le", text: inUTF16(binary.LittleEndian, windows), want: want},
		{name: "half a character", encoding: "utf-16le", text: "a\x00\n\x00b", want: []string{"a"},
			err: "line 2 is not in the encoding"},
		{name: "Latin-1", text: "caf\xe9\nbar\n", want: []string{"caf\xe9", "bar"}, doubt: true},
		{name: "Latin-1, named", encoding: "latin1", text: "caf\xe9\nbar\n", want: []string{"café", "bar"}},
		{name: "not what was named", encoding: "utf-8", text: "a\ncaf\xe9\n", want: []string{"a"},
			err: "line 2 is not in the encoding UTF-8"},
		{name: "as it is", encoding: "none", text: "\ufeffa\r\n\xff\n", want: []string{"\ufeffa\r", "\xff"}},
		{name: "an old Mac", text: strings.ReplaceAll(orders, "\n", "\r"), want: want},
		{name: "an old Mac, no end", text: "a\r\rb", want: []string{"a", "", "b"}},
		{name: "an old Mac, UTF-16", text: inUTF16(binary.BigEndian, "\ufeffa\rb\r"), want: []string{"a", "b"}},
		{name: "an old Mac, and more from Windows", text: strings.Repeat("abc\r", returnWindow/3) + "d\r\n\r\ne\nf\r\n",
			want: append(slices.Repeat([]string{"abc"}, returnWindow/3), "d", "", "e", "f")},
		{name: "an old Mac, as it is", encoding: "none", text: "a\rb\r", want: []string{"a\rb\r"}},
		{name: "a return in the first line", text: "a\rb\nc\n", want: []string{"a\rb", "c"}, doubt: true},
		{name: "a return in a later line", text: "a\nb\rc", want: []string{"a", "b\rc"}},
		{name: "as short as a mark", text: "\xff\xfe\n", want: []string{"\xff\xfe"}, doubt: true},
		{name: "empty", text: ""}, {name: "only a mark", text: "\ufeff"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			e, err := parseEncoding(tt.encoding)
			if err != nil {
				t.Fatal(err)
			}
			doubt := false
			got, err := pieces(&input{ctx: t.Context(), in: &inBits{strings.NewReader(tt.text), 7}, text: e,
				doubt: func(string, ...any) { doubt = true }})
			if !slices.Equal(got, tt.want) || doubt != tt.doubt {
				t.Errorf("%q, in doubt %v; want %q, %v", got, doubt, tt.want, tt.doubt)
			}
			if (err != nil) != (tt.err != "") || err != nil && !strings.Contains(err.Error(), tt.err) {
				t.Errorf("error %v, want %q", err, tt.err)
			}
		})
	}
}

// inBits gives out a few bytes at a time.
type inBits struct {
	in io.Reader
	n  int
}

// Read is as io.Reader's.
func (r *inBits) Read(p []byte) (int, error) { return r.in.Read(p[:min(len(p), r.n)]) }

// Goal: a line that has just been typed is a record at once, also where it is shorter than a mark may be.
// Method: a pipe that stays open after one line.
func TestLineDoesNotWaitForTheNext(t *testing.T) {
	r, w := io.Pipe()
	t.Cleanup(func() { _ = w.Close() })
	go func() { _, _ = io.WriteString(w, "\n") }()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if piece, more, err := (&input{ctx: ctx, in: r}).next(); !more || err != nil || len(piece) != 0 {
		t.Errorf("%q, %v, %v, want an empty line", piece, more, err)
	}
}

// fading ends in the middle of a line, and tells when it has.
type fading struct {
	in  io.Reader
	end func() error
}

// Read is as io.Reader's.
func (f *fading) Read(p []byte) (int, error) {
	n, err := f.in.Read(p)
	if err == io.EOF {
		err = f.end()
	}
	return n, err
}

// Goal: half a line is no record where the input was cut off: by a fault, by an interrupt, or by one that
// ended first who wrote into the pipe; it is one where the input ended by itself. Method: input that ends
// in half a line, in fake time.
func TestHalfALine(t *testing.T) {
	for _, whole := range []bool{false, true} {
		for name, tt := range map[string]struct {
			live    bool
			end     error
			cancel  time.Duration // after the end; negative: never
			dropped bool
		}{
			"a file ends":              {end: io.EOF, cancel: -1},
			"a pipe ends":              {live: true, end: io.EOF, cancel: -1},
			"a fault":                  {end: errors.New("the disk is gone"), cancel: -1, dropped: true},
			"Ctrl-C ended all of them": {live: true, end: io.EOF, cancel: cutGrace / 2, dropped: true},
			"interrupted before":       {end: io.EOF, cancel: 0, dropped: true},
		} {
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				end := func() error {
					if tt.cancel == 0 {
						cancel()
					} else if tt.cancel > 0 {
						time.AfterFunc(tt.cancel, cancel)
					}
					return tt.end
				}
				in := &input{ctx: ctx, live: tt.live, whole: whole, in: &fading{strings.NewReader("1\n2\n3"), end}}
				want := []string{"1", "2", "3"}
				if whole {
					want = []string{"1\n2\n3"}
				}
				if tt.dropped {
					want = want[:len(want)-1]
				}
				if got, err := pieces(in); !slices.Equal(got, want) || (err != nil) != tt.dropped {
					t.Errorf("%s, whole %v: %q, %v; want %q", name, whole, got, err, want)
				}
			})
		}
	}
}

// Goal: binary input, deletions, and lines as large as the topic takes them arrive as they are; a line that is too large is
// rejected with the setting that refuses it. Method: through a node and back.
func TestInputForms(t *testing.T) {
	env := memberWith(t, 1, "t")
	file := filepath.Join(t.TempDir(), "in")
	bytesOfAll := "\ufeffa\r\n\x00\xff\nb"
	if err := os.WriteFile(file, []byte(bytesOfAll), 0o600); err != nil {
		t.Fatal(err)
	}
	commandLine(t, "", env, "produce", "t", "--file", file, "--input", "binary", "-k", "whole").must(t, 0)
	commandLine(t, "", env, "produce", "t", "--file", "-").must(t, 0)
	commandLine(t, "", env, "produce", "t", "-k", "gone", "--null").must(t, 0)
	commandLine(t, "k\t\nl\tv\n", env, "produce", "t", "-f", `%k\t%v`, "-Z").must(t, 0)
	commandLine(t, "caf\xe9\n", env, "produce", "t").must(t, 0).says(t, "line 1 is not UTF-8", "--encoding latin1")
	o := commandLine(t, "", env, "consume", "t", "--exit-at-end", "-f", `%k %V %v|`).must(t, 0)
	if want := "whole 10 " + bytesOfAll + "|gone -1 |k -1 |l 1 v| 4 caf\xe9|"; o.stdout != want {
		t.Errorf("%q, want %q", o.stdout, want)
	}

	large := strings.Repeat("x", 5_000_000)
	commandLine(t, "small\n"+large, env, "produce", "t").must(t, exitPartial).
		says(t, "over max.message.bytes=1048588", "topic alter t --config max.message.bytes=10485760")
	commandLine(t, "", env, "topic", "create", "large", "--config", "max.message.bytes=10485760").must(t, 0)
	commandLine(t, large+"\nsmall\n"+large, env, "produce", "large").must(t, 0)
	o = commandLine(t, "", env, "consume", "large", "--exit-at-end", "-f", "%V ").must(t, 0)
	if o.stdout != "5000000 5 5000000 " {
		t.Errorf("lengths %q", o.stdout)
	}
	commandLine(t, "a\n"+strings.Repeat("x", 11<<20), env, "produce", "large").must(t, exitFailure).
		says(t, "line 2 has 11534336 bytes; 1 record before it went to", "no topic takes")
}

// Goal: no input makes the reader fall over, and what is plain text comes out whole. Method: fuzz with
// every encoding.
func FuzzInput(f *testing.F) {
	for _, seed := range []string{
		orders, "\ufeffa\r\n", "\xff\xfea\x00", "\xff\xfe\x00\x00", "\x00\x00\xfe\xff", "a\x00b\x00", "\r",
	} {
		f.Add([]byte(seed), uint8(3))
	}
	f.Fuzz(func(t *testing.T, text []byte, n uint8) {
		for _, e := range []textEncoding{{}, {asIs: true}, {name: "UTF-8", strict: true}} {
			in := &inBits{bytes.NewReader(text), int(n%9) + 1}
			got, err := pieces(&input{ctx: t.Context(), in: in, text: e})
			if e.asIs && (err != nil || strings.Join(got, "\n") != strings.TrimSuffix(string(text), "\n")) {
				t.Errorf("%q gives %q, %v", text, got, err)
			}
		}
	})
}
