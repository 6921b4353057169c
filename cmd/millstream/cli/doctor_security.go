package cli

import (
	"crypto/x509"
	"encoding/pem"
	"net/http"
	"path/filepath"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/health"
	"github.com/millstream-io/millstream/cluster/security/certs"
)

func scheme(secure bool) string {
	if secure {
		return "https://"
	}
	return "http://"
}

// enter works out the TLS settings and credentials for the address.
func (e *examination) enter() error { return e.enterUnnamed(true, false) }

// enterUnnamed is enter for an address that doctor has guessed. The user's credentials go only to an address that the user knows
// or that the data directory names. Without them, the directory's own credentials are used, which go only to a server with a
// certificate of the directory's CA.
func (e *examination) enterUnnamed(known, noted bool) (err error) {
	addr := strings.TrimPrefix(e.addr, "http://")
	var l loginSource
	if known || noted {
		if l, err = e.s.loginAt(addr, httpDoor); err != nil {
			return err
		}
	}
	addr = fromHere(addr) // the variable may be a server's, which listens on all interfaces
	d := &secured{dir: filepath.Join(e.dir, secureFolder)}
	if e.dir != "" && l == (loginSource{}) && !d.lacks(memberFile) {
		own := loginSource{CA: d.path(caFile)}
		if !d.lacks(adminFile) {
			own.User, own.PasswordFile = adminUser, d.path(adminFile)
		}
		if w, err := e.s.open(addr, httpDoor, own); err == nil && w.atOdds(e.ctx) == nil { // the node may run without --secure now
			e.way = w
			return nil
		}
	}
	e.way, err = e.s.open(addr, httpDoor, l)
	return err
}

// note reports one of the notes of the node's health as a finding.
func (e *examination) note(text string) {
	switch about, says, _ := strings.Cut(text, ": "); {
	case about == "relaxed":
		e.relaxed(says)
	case about == "insecure":
		e.warn("doors", "millstream server --secure, or let it listen on loopback", "%s", says)
	case about == "certificate":
		e.warn("certificates", "put a valid one into the file: the node reloads it while it runs", "%s", says)
	case about == "backup", about == "object store":
		says, remedy, _ := strings.Cut(says, health.BeforeRemedy)
		e.warn(about, remedy, "%s", says)
	case about == "damaged", strings.HasSuffix(text, "see /damage"):
		e.damageNotes = append(e.damageNotes, text)
	default:
		e.warn("note", "", "%s", text)
	}
}

// keptOut reports whether the node denied everything but its health, and adds a finding with the reason.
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

// keptCertificates checks the certificates of --secure in a directory that no node is using.
func (e *examination) keptCertificates() {
	for _, kept := range []struct{ file, remedy string }{
		{caFile, "a new one by `millstream secure init DIR`, for all nodes and clients"},
		{memberFile, "millstream server --data " + e.dir + " --secure   (it renews it)"},
	} {
		name := filepath.Join(e.dir, secureFolder, kept.file)
		text, _ := readText(name) // most directories have none
		block, _ := pem.Decode(blocksOf(text, "CERTIFICATE"))
		if block == nil {
			continue
		}
		if c, err := x509.ParseCertificate(block.Bytes); err == nil && time.Until(c.NotAfter) < certs.ExpiryWarning {
			e.warn("certificates", kept.remedy, "%s holds until %s", name, c.NotAfter.UTC().Format(time.RFC3339))
		}
	}
}
