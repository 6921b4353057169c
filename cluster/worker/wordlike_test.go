package worker

import (
	"flag"
	"go/scanner"
	"go/token"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/topology/connect"
)

func scrubberWith(password string) *scrubber {
	var s scrubber
	given := connect.Config{"user": "postgres", "url": "db://host:5432/shop", "tables": "public.orders", "name": "X9-copy"}
	given["password"] = password
	s.addSetting(password, true)
	s.addVisible(&connect.Plugin{Name: "mariadb-cdc"}, []connect.Key{{Name: "slot", Default: "feed"}}, given, []string{"password"})
	s.seal()
	return &s
}

// Goal: a secret is hidden where it is repeated, and other words stay as they are. Method: for each password, texts in which § stands
// for an echo of it.
func TestSecretsThatAreWords(t *testing.T) {
	for password, texts := range map[string][]string{
		"postgres": {
			"is no setting of postgres-cdc", `password authentication failed for user "postgres"`, "postgresql.conf", "user=postgres password=§",
			"postgres://postgres:§@host/postgres", `{"user":"postgres","password":"§"}`, "wrong password: §", "login postgres:§ is refused",
			"PASSWORD '§'", "Authorization: Bearer §", "a%3Fpassword%3D§",
		},
		"mariadb":  {"mariadb-cdc needs a log", "jdbc:mariadb://host", "the token § has expired"},
		"orders":   {`"public"."orders" is gone`, "shop.public.orders", "orders_pkey", "secret=§"},
		"X9-copy":  {"connect-X9-copy-dead-letter", "X9-copy has failed", "password=§"},
		"feed":     {"feed is in use", "pwd=§"},
		"5432":     {"dial host:5432: refused", "offset 154321", "db://u:§@host"},
		"password": {"password authentication failed", "give a password", `{"password":"§"}`, "password=§"},
		"table":    {"the table does not exist", "tables", `the server said "§"`, "refused: §", "§", "x=§"},
		"sesame": {
			"no body for §", "§1", "invalid-§", `line\n§`, "sesames", `table "public"."sesame" is gone`, "topic shop.sesame_log", `{"sesame":"§"}`,
		},
		"4711":       {"at offset 147110", "the code § is wrong"},
		"s3cret-Z9!": {"x§x", "table §", `{"§":1}`},
	} {
		s := scrubberWith(password)
		for _, text := range texts {
			want := strings.ReplaceAll(text, "§", report.Hidden)
			if got := s.text(strings.ReplaceAll(text, "§", password)); got != want || s.text(got) != got {
				t.Errorf("with the password %s: %s, want %s", password, got, want)
			}
		}
	}
	if s := scrubberWith("postgres"); s.labelled("user", "postgres") != "postgres" || s.labelled("X-Api-Key", "postgres") != report.Hidden {
		t.Error("the name of an attribute does not count")
	}
	if s := scrubberWith("hidden"); s.text(s.text("password=hidden")) != "password="+report.Hidden {
		t.Error("the mark is hidden again")
	}
}

// Goal: whatever the password, scrubbing changes nothing but it, and it never stays as the value of a password. Method: seeded words of
// our messages and noise, among such words.
func TestScrubbingKeepsTheRest(t *testing.T) {
	r, words := rand.New(rand.NewPCG(3, 4)), strings.Fields(ownWords)
	word := func() string { return words[r.IntN(len(words))] }
	for range 500 {
		password := word() + []string{"", "", "7", "-Z!"}[r.IntN(4)]
		text := word() + []string{" ", "-", "", `"`}[r.IntN(4)] + password + " " + word() + " password=" + password
		got := scrubberWith(password).text(text)
		if strings.ReplaceAll(got, report.Hidden, password) != text || !strings.HasSuffix(got, "="+report.Hidden) {
			t.Fatalf("%s becomes %s", text, got)
		}
	}
}

var rewriteWords = flag.Bool("rewrite-words", false, "write own_words.txt")

// Goal: own_words.txt has nearly all words of our messages. Method: collect those of the string literals that have a blank.
func TestOwnWords(t *testing.T) {
	found, word := map[string]bool{}, regexp.MustCompile(`%[-+#.\d\[\]*]*[a-zA-Z]|[A-Za-z][A-Za-z0-9_-]{3,}`)
	for _, folder := range []string{".", "../connectors", "../../topology/connect"} {
		err := filepath.WalkDir(folder, func(path string, _ fs.DirEntry, err error) error {
			ofTests := strings.HasSuffix(path, "_test.go") || strings.HasSuffix(filepath.Dir(path), "test")
			if err != nil || ofTests || !strings.HasSuffix(path, ".go") {
				return err
			}
			source, err := os.ReadFile(path)
			var s scanner.Scanner
			s.Init(token.NewFileSet().AddFile(path, -1, len(source)), source, nil, 0)
			for _, kind, literal := s.Scan(); kind != token.EOF; _, kind, literal = s.Scan() {
				if text, _ := strconv.Unquote(literal); kind == token.STRING && strings.Contains(text, " ") {
					for _, w := range word.FindAllString(text, -1) {
						found[w] = w[0] != '%'
					}
				}
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	maps.DeleteFunc(found, func(_ string, isWord bool) bool { return !isWord })
	all := slices.Sorted(maps.Keys(found))
	if *rewriteWords {
		if err := os.WriteFile("own_words.txt", []byte(strings.Join(all, "\n")+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		return
	}
	for w := range strings.FieldsSeq(ownWords) {
		delete(found, w)
	}
	if len(all) < 1000 || len(found) > len(all)/20 {
		t.Errorf("%d of %d words are missing: go test ./cluster/worker -run OwnWords -rewrite-words", len(found), len(all))
	}
}
