package login

import (
	"bytes"
	"crypto/pbkdf2"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/security/login/logintest"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
)

var b64 = base64.StdEncoding

// challenge is the server's first message.
type challenge struct {
	text, nonce string
	salt        []byte
	iterations  int
}

func challengeOf(text string) (c challenge) {
	var salt string
	sure(fmt.Sscanf(strings.ReplaceAll(text, ",", " "), "r=%s s=%s i=%d", &c.nonce, &salt, &c.iterations))
	c.text, c.salt = text, sure(b64.DecodeString(salt))
	return c
}

// prove signs whatever a test wants to say, with the right password.
func (c challenge) prove(bare, final string) []byte {
	m := access.ScramSHA256
	key := m.Sign(sure(pbkdf2.Key(sha256.New, marker, c.salt, c.iterations, sha256.Size)), []byte("Client Key"))
	stored := sha256.Sum256(key)
	subtle.XORBytes(key, key, m.Sign(stored[:], []byte(bare+","+c.text+","+final)))
	return []byte(final + ",p=" + b64.EncodeToString(key))
}

// Goal: what real clients say is taken, and nothing else, though the password is right. Method: messages by hand, in which
// NONCE is the server's and HEADER the client's own.
func TestScramDialects(t *testing.T) {
	t.Parallel()
	w := newWorld(t, Options{})
	w.set("ann", marker, access.ScramSHA256)
	for _, c := range []struct {
		name, header, bare, final string
		ok                        bool
	}{
		{"usual", "n,,", "n=ann,r=abc", "c=HEADER,r=NONCE", true},
		{"librdkafka", "n,,", "n=ann,r=abc", "c=HEADER,r=abcNONCE", true},
		{"could bind", "y,,", "n=ann,r=abc", "c=HEADER,r=NONCE", true},
		{"as herself", "n,a=ann,", "n=ann,r=abc", "c=HEADER,r=NONCE", true},
		{"extensions", "n,,", "n=ann,r=abc,tokenauth=false,x=y", "c=HEADER,r=NONCE,z=1", true},
		{"as another", "n,a=admin,", "n=ann,r=abc", "c=HEADER,r=NONCE", false},
		{"binds", "p=tls-unique,,", "n=ann,r=abc", "c=HEADER,r=NONCE", false},
		{"header changed", "y,,", "n=ann,r=abc", "c=biws,r=NONCE", false},
		{"mandatory extension", "n,,", "m=x,n=ann,r=abc", "c=HEADER,r=NONCE", false},
		{"delegation token", "n,,", "n=ann,r=abc,tokenauth=true", "c=HEADER,r=NONCE", false},
		{"no nonce", "n,,", "n=ann,r=", "c=HEADER,r=NONCE", false},
		{"own nonce only", "n,,", "n=ann,r=abc", "c=HEADER,r=abc", false},
		{"other text before the nonce", "n,,", "n=ann,r=abc", "c=HEADER,r=xNONCE", false},
		{"too long", "n,,", "n=ann,r=" + strings.Repeat("a", maxFirstBytes), "c=HEADER,r=NONCE", false},
	} {
		e, answer, p, err := w.say("SCRAM-SHA-256", c.header+c.bare)
		if err == nil {
			first := challengeOf(answer)
			final := strings.NewReplacer("HEADER", b64.EncodeToString([]byte(c.header)), "NONCE", first.nonce).Replace(c.final)
			_, p, err = e.Step(t.Context(), first.prove(c.bare, final))
		}
		if (p != nil) != c.ok || errors.Is(err, fault.AuthenticationFailed) == c.ok {
			t.Errorf("%s: %v, %v", c.name, p, err)
		}
		w.noted()
	}
}

// Goal: a proof counts once, in its own authentication, and only while the password does. Method: send a good one in each wrong
// place.
func TestScramProofHasOneTry(t *testing.T) {
	t.Parallel()
	w := newWorld(t, Options{})
	w.set("ann", marker, access.ScramSHA256)
	begin := func() (send func([]byte) error, proof []byte) {
		e, answer, _, _ := w.say("SCRAM-SHA-256", "n,,n=ann,r=abc")
		first := challengeOf(answer)
		return func(m []byte) error { _, _, err := e.Step(t.Context(), m); return err }, first.prove("n=ann,r=abc", "c=biws,r="+first.nonce)
	}
	one, first := begin()
	two, second := begin()
	three, third := begin()
	if err := one(first); err != nil {
		t.Fatal(err)
	}
	if again, replayed, late := one(first), two(first), two(second); !errors.Is(again, fault.IllegalSASLState) ||
		!errors.Is(replayed, fault.AuthenticationFailed) || !errors.Is(late, fault.IllegalSASLState) {
		t.Errorf("again: %v; replayed: %v; after a failure: %v", again, replayed, late)
	}
	w.set("ann", marker+"2", access.ScramSHA256)
	if err := three(third); !errors.Is(err, fault.AuthenticationFailed) {
		t.Errorf("after the password has changed: %v", err)
	}
}

func (w *world) challenge(name string) challenge {
	_, answer, _, _ := w.say("SCRAM-SHA-256", "n,,n="+name+",r=abc")
	return challengeOf(answer)
}

// Goal: the salt of a name that is not there behaves as a stored one. Method: ask two nodes, with other admins, before and after
// changes; another name and another cluster are the controls.
func TestMadeUpSaltsStay(t *testing.T) {
	t.Parallel()
	one, two := newWorld(t, Options{AdminPassword: marker}), newWorld(t, Options{AdminPassword: marker + "2"})
	want := one.challenge("ghost")
	two.set("ann", marker, access.ScramSHA256)
	if got := two.challenge("ghost"); !bytes.Equal(got.salt, want.salt) || len(got.salt) != access.SaltBytes || got.nonce == want.nonce {
		t.Errorf("%+v, and at another member %+v", want, got)
	}
	two.table.Store(&placement.Table{ClusterID: "two"})
	if bytes.Equal(one.challenge("other").salt, want.salt) || bytes.Equal(two.challenge("ghost").salt, want.salt) {
		t.Error("the salt does not depend on name and cluster")
	}
}

// Goal: made-up credentials look like those in use, whichever tool has made them. Method: store one as Kafka's tools do, then
// one of ours, and ask for many names.
func TestMadeUpSaltsLookLikeStoredOnes(t *testing.T) {
	t.Parallel()
	w := newWorld(t, Options{})
	javaSalt := sure(access.Derive(access.ScramSHA256, marker, []byte("1m6jy2l0q8vxk3h9tzc5bw7eor"), 8192))
	w.change(access.UserChange{Name: "ann", Set: []access.Credential{javaSalt}})
	count := func() map[shape]int {
		seen := map[shape]int{}
		for i := range 100 {
			c := w.challenge(fmt.Sprint("ghost", i))
			seen[shapeOf(access.Credential{Iterations: c.iterations, Salt: c.salt})]++
		}
		return seen
	}
	if seen := count(); seen[shape{iterations: 8192, javaSalt: true}] != 100 {
		t.Errorf("beside one of Java: %v", seen)
	}
	w.set("bob", marker, access.ScramSHA256)
	if seen := count(); len(seen) != 2 || seen[shapeOf(javaSalt)] < 25 || seen[shapeOf(javaSalt)] > 75 {
		t.Errorf("beside both: %v", seen)
	}
}

// Goal: each name comes through its escapes unchanged. Method: seeded names of the characters that matter.
func TestNamesSurviveEscaping(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		name := ""
		for range random.IntN(6) {
			name += []string{"=", ",", "2C", "3D", "a", "é"}[random.IntN(6)]
		}
		as, rest, ok := cutHeader("n,a=" + strings.NewReplacer("=", "=3D", ",", "=2C").Replace(name) + ",x,y")
		if !ok || as != name || rest != "x,y" {
			t.Fatalf("%q: %q, %q, %v", name, as, rest, ok)
		}
	}
	for _, bad := range []string{"n=a=", "n=a=2", "n==2D", "m=a"} {
		if name, ok := cutName(bad, "n="); ok {
			t.Errorf("%q is read as %q", bad, name)
		}
	}
}

// Goal: no text breaks a parser of this package or logs anybody in. Method: give it to each mechanism, also as a second message,
// and to the readers of keys and rules.
func FuzzMessages(f *testing.F) {
	issuer := logintest.NewFileIssuer(f)
	w := newWorld(f, Options{OAuth: oauthOf(issuer), AdminPassword: "not in the corpus", Note: ignore})
	w.Close() // so that nothing waits
	w.limiter = newLimiter(0)
	for _, seed := range []string{
		"n,a=a=2C,n=a=2C,r=abc,x=y", "c=biws,r=abc,p=" + b64.EncodeToString(make([]byte, 32)), "a\x00a\x00b",
		"n,,\x01auth=Bearer " + issuer.Token("ann", -1e12) + "\x01\x01", string(issuer.KeySet()), `RULE:(a),\/(?<b>.)/$1\$${b}/L, DEFAULT`,
	} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		for _, mechanism := range w.Mechanisms(near) {
			for _, messages := range [][]string{{text, text}, {"n,,n=admin,r=abc", text}} {
				e := sure(w.Begin(near, mechanism))
				for _, m := range messages {
					if _, p, err := e.Step(t.Context(), []byte(m)); p != nil || fault.CodeOf(err) == fault.Unknown {
						t.Fatalf("%s: %v, %v", mechanism, p, err)
					}
				}
			}
		}
		_, _ = parseKeys([]byte(text))
		_ = ValidateCertificateNames(SplitCertificateNames(text))
	})
}
