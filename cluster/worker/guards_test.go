package worker

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Goal: connectors reach no link-local or metadata address in any of its forms, and all others. Method: the rule alone, which the
// dialer asks before it connects; no connection is tried.
func TestAddresses(t *testing.T) {
	for addresses, want := range map[string]bool{
		"127.0.0.1 10.0.0.1 192.168.1.1 169.253.0.1 100.100.100.201 [::1] [fd00::1] [64:ff9b::808:808] [::ffff:10.0.0.1]": true,
		"169.254.169.254 169.254.0.1 100.100.100.200 192.0.0.192 168.63.129.16 0.0.0.0 [::] [::ffff:0.0.0.0] name":        false,
		"[fe80::1] [fe80::1%eth0] [febf::1] [fd00:ec2::254] [fd00:ec2::254%1] [::ffff:169.254.169.254] [::a9fe:a9fe]":     false,
		"[64:ff9b::a9fe:a9fe] [64:ff9b:1::6464:64c8] [2002:a9fe:a9fe::1] [::ffff:0:a9fe:a9fe]":                            false,
	} {
		for _, host := range strings.Fields(addresses) {
			if err := admit("tcp", host+":80", nil); (err == nil) != want {
				t.Errorf("%s: %v", host, err)
			}
		}
	}
	if _, err := dial(t.Context(), "unix", filepath.Join(t.TempDir(), "socket")); err == nil || !strings.Contains(err.Error(), "TCP only") {
		t.Errorf("a socket in a folder: %v", err)
	}
}

// Goal: references read files below the folder of secrets as editors leave them, and nothing else. Method: a table.
func TestFilesOfSecrets(t *testing.T) {
	above := t.TempDir()
	folder := filepath.Join(above, "secrets")
	files := map[string]string{
		"outside": "no", "secrets/plain": "\ufeffa b\r\n", "secrets/wide": "\xff\xfea\x00",
		"secrets/large": strings.Repeat("x", maxSecretBytes+1),
		"secrets/sub/p": "\ufeffa=1\r\n ! b=0\rb : 2 \nc 3\nd=4\\\n   5\ne\\:f=\\u00e4\\n\\\\\nempty\na==6\ng=\\uD83D\\ude00!",
	}
	for name, text := range files {
		path := filepath.Join(above, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Symlink("../outside", filepath.Join(folder, "link")); err != nil {
		t.Skip(err)
	}
	w := &Worker{config: Config{Secrets: folder}}
	for name, want := range map[string]string{
		"plain": "a b", folder + "/plain": "a b", "sub/p:a": "=6", "sub/p:b": "2 ", "sub/p:c": "3", "sub/p:d": "45", "sub/p:e:f": "ä\n\\",
		"sub/p:empty": "", "sub/p:g": "😀!",
	} {
		if got, err := w.resolve("${file:" + name + "}"); got != want || err != nil {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
	for _, name := range []string{"", "../outside", above + "/outside", "link", "sub", "missing", "wide", "large", "sub/p:!", "plain:z"} {
		if got, err := w.resolve("${file:" + name + "}"); err == nil || strings.Contains(err.Error(), folder) {
			t.Errorf("%s: %.20q, %v", name, got, err)
		}
	}
}

// Goal: a password is hidden wherever an address may have it, comes back from what was shown, and no text makes a reader panic.
// Method: forms of addresses with seeded passwords; then seeded noise of the characters that matter.
func TestPasswordsInAddresses(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	noise := func(of string, n int) string {
		b := make([]byte, n)
		for i := range b {
			b[i] = of[rng.IntN(len(of))]
		}
		return string(b)
	}
	for range 200 {
		password := "Q" + noise("QZ%:@!$", 3+rng.IntN(9))
		for _, form := range []string{
			"db://u:%s@h/x", "db://:%s@h", "a://u:%[1]s@h1,a://u:%[1]s@h2", "u:%s@tcp(h)/db", "jdbc:x://h/db?user=u&password=%s&ssl=1",
			"host=h password='%s x'", "db://${env:U}:%s@h", "http://h/?api_key=%s",
		} {
			v := fmt.Sprintf(form, password)
			shown := show(v, false)
			var s scrubber
			s.addSetting(v, false)
			s.seal()
			if back, ok := restore(shown, v, false); strings.ContainsAny(shown+s.text(v), "QZ") || back != v || !ok {
				t.Fatalf("%s is shown as %s, scrubbed to %s, and comes back as %s", v, shown, s.text(v), back)
			}
		}
		text := noise("a:/@=\\u0\n\r ${}#", rng.IntN(40))
		property(text, "a")
		if back, ok := restore(show(text, false), text, false); back != text || !ok {
			t.Fatalf("%q comes back as %q", text, back)
		}
	}
	for _, v := range []string{"db://u@h:1/x", "db://${env:U}:${file:a/b:c}@h", "h1:1,h2:2", "http://h:80/a@b"} {
		if shown := show(v, false); shown != v {
			t.Errorf("%s is shown as %s", v, shown)
		}
	}
}
