package cli

import (
	"crypto/x509"
	"encoding/pem"
	"net/http"
	"path/filepath"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/security/certs"
)

func scheme(secure bool) string {
	if secure {
		return "https://"
	}
	return "http://"
}

// enter finds the way in at the address.
func (e *examination) enter() error { return e.enterUnnamed(true, false) }

// enterUnnamed is enter for an address that doctor has thought of. Only one that the user knows, or that the data directory
// names, gets the user's login. Without one the directory's own is taken, which nobody gets who lacks a certificate of its authority.
func (e *examination) enterUnnamed(known, noted bool) (err error) {
	addr := strings.TrimPrefix(e.addr, "http://")
	var l loginSource
	if known || noted {
		if l, err = e.s.loginAt(addr, httpDoor); err != nil {
			return err
		}
	}
	addr = fromHere(addr) // the variable may be a server's, which listens everywhere
	d := &secured{dir: filepath.Join(e.dir, secureFolder)}
	if e.dir != "" && l == (loginSource{}) && !d.lacks(memberFile) {
		own := loginSource{CA: d.path(caFile)}
		if !d.lacks(adminFile) {
			own.User, own.PasswordFile = adminUser, d.path(adminFile)
		}
		if w, err := e.s.open(addr, httpDoor, own); err == nil && w.atOdds(e.ctx) == nil { // the member may run without --secure now
			e.way = w
			return nil
		}
	}
	e.way, err = e.s.open(addr, httpDoor, l)
	return err
}

// note tells one of the notes of the member's health.
func (e *examination) note(text string) {
	switch about, says, _ := strings.Cut(text, ": "); {
	case about == "relaxed":
		e.relaxed(says)
	case about == "insecure":
		e.warn("doors", "millstream server --secure, or let it listen on loopback", "%s", says)
	case about == "certificate":
		e.warn("certificates", "put a good one into the file: the member takes it while it runs", "%s", says)
	case about == "damaged", strings.HasSuffix(text, "see /damage"):
		e.damageNotes = append(e.damageNotes, text)
	default:
		e.warn("note", "", "%s", text)
	}
}

// keptOut reports whether the member tells no more than its health, and says why.
func (e *examination) keptOut(m counts) bool {
	switch m.code {
	case http.StatusUnauthorized:
		f := e.way.loginRefused(m.refusal)
		e.warn("login", f.try, "%s, so its health is all that was looked at: %.300s", f.what, printable(f.why))
	case http.StatusForbidden:
		e.warn("login", "millstream acl allow USER describe cluster", "its health is all that was looked at: %.300s",
			printable(oneLine(m.refusal)))
	default:
		return false
	}
	for _, text := range e.damageNotes {
		e.bad("records", e.restore(), "%s", text)
	}
	return true
}

// keptCertificates looks at those of --secure, in a directory that no member uses.
func (e *examination) keptCertificates() {
	for _, kept := range []struct{ file, mend string }{
		{caFile, "a new one by `millstream secure init DIR`, for all members and clients"},
		{memberFile, "millstream server --data " + e.dir + " --secure   (it renews it)"},
	} {
		name := filepath.Join(e.dir, secureFolder, kept.file)
		text, _ := readText(name) // most directories have none
		block, _ := pem.Decode(blocksOf(text, "CERTIFICATE"))
		if block == nil {
			continue
		}
		if c, err := x509.ParseCertificate(block.Bytes); err == nil && time.Until(c.NotAfter) < certs.ExpiryWarning {
			e.warn("certificates", kept.mend, "%s holds until %s", name, c.NotAfter.UTC().Format(time.RFC3339))
		}
	}
}
