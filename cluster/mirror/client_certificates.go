package mirror

import (
	"cmp"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"maps"
	"regexp"
	"strings"
)

// pemFile is a property that names a file in PEM, and the properties that can have the file's text instead.
type pemFile struct {
	location string
	format   string // the property that must say PEM; librdkafka has no other format
	texts    []string
}

var pemFiles = []pemFile{
	{"ssl.truststore.location", "ssl.truststore.type", []string{"ssl.truststore.certificates"}},
	{"ssl.keystore.location", "ssl.keystore.type", []string{"ssl.keystore.certificate.chain", "ssl.keystore.key"}},
	{"ssl.ca.location", "", []string{"ssl.ca.pem"}},
	{"ssl.certificate.location", "", []string{"ssl.certificate.pem"}},
	{"ssl.key.location", "", []string{"ssl.key.pem"}},
}

func (f pemFile) isPEM(properties map[string]string) bool {
	return f.format == "" || strings.EqualFold(strings.TrimSpace(properties[f.format]), "PEM")
}

func usesTLS(protocol string) bool {
	return strings.HasSuffix(strings.ToLower(strings.TrimSpace(protocol)), "ssl")
}

// ReadClientFiles returns a client's properties with the text of the PEM files that they name, for ClientSettings.
func ReadClientFiles(properties map[string]string, read func(path string) ([]byte, error)) (map[string]string, error) {
	properties = maps.Clone(properties)
	for _, f := range pemFiles {
		path := strings.TrimSpace(properties[f.location])
		if path == "" || !f.isPEM(properties) || !usesTLS(properties["security.protocol"]) {
			continue
		}
		delete(properties, f.location)
		if f.location == "ssl.ca.location" && path == "probe" { // librdkafka's word for the system's certificates
			continue
		}
		text, err := read(path)
		if err != nil {
			return nil, fmt.Errorf("read %s: %w", f.location, err)
		}
		for _, name := range f.texts {
			properties[name] = cmp.Or(string(text), "\n") // an empty file must not pass for no file
		}
	}
	return properties, nil
}

func (t *translation) tls() {
	if !usesTLS(t.settings["security.protocol"]) { // a client ignores them too
		maps.DeleteFunc(t.rest, func(name, _ string) bool { return strings.HasPrefix(name, "ssl.") })
		return
	}
	for _, f := range pemFiles {
		switch path := strings.TrimSpace(t.take(f.location)); {
		case path == "":
		case f.isPEM(t.rest):
			t.problemf("%s names a file that was not read: give its text as %s", f.location, strings.Join(f.texts, " and "))
		case f.location == "ssl.truststore.location":
			t.problemf("ssl.truststore.location is a JKS or PKCS12 store, and only PEM is read: run `keytool -list -rfc -keystore %s > ca.pem`, "+
				"then set ssl.truststore.type=PEM and ssl.truststore.location=ca.pem", shellQuoted(path))
		default:
			t.problemf("ssl.keystore.location is a JKS or PKCS12 store, and only PEM is read: run `keytool -importkeystore -srckeystore %s "+
				"-destkeystore client.p12 -deststoretype PKCS12 && openssl pkcs12 -in client.p12 -nodes -out client.pem`, "+
				"then set ssl.keystore.type=PEM and ssl.keystore.location=client.pem", shellQuoted(path))
		}
	}
	t.pem("tls.ca", "CERTIFICATE", "ssl.truststore.certificates", "ssl.ca.pem")
	t.pem("tls.cert", "CERTIFICATE", "ssl.keystore.certificate.chain", "ssl.certificate.pem")
	t.pem("tls.key", "PRIVATE KEY", "ssl.keystore.key", "ssl.key.pem")
	for _, name := range []string{"truststore.type", "truststore.password", "keystore.type", "keystore.password", "key.password"} {
		t.take("ssl." + name)
	}
}

// pemBlock also matches a block without line ends, which a properties file has made of continued lines.
var pemBlock = regexp.MustCompile(`(?s)-----BEGIN ([A-Z ]+)-----(.*?)-----END [A-Z ]+-----`)

// pem sets a setting to the blocks of one kind. A key store has both kinds, and its key must not get into a setting that is displayed.
func (t *translation) pem(key, kind string, properties ...string) {
	for _, name := range properties {
		text := t.take(name)
		if text == "" {
			continue
		}
		var blocks []byte
		for _, found := range pemBlock.FindAllStringSubmatch(text, -1) {
			label, body := found[1], found[2]
			if !strings.HasSuffix(label, kind) {
				continue
			}
			if strings.HasPrefix(label, "ENCRYPTED") || strings.Contains(body, "Proc-Type:") {
				t.problemf("the key of the client certificate is encrypted: run `openssl pkey -in FILE -out plain.pem`, and use that key")
				return
			}
			der, err := base64.StdEncoding.DecodeString(strings.Join(strings.Fields(body), ""))
			if err != nil {
				t.problemf("%s, or its file, has a %s that is not base64: copy it again", name, strings.ToLower(kind))
				return
			}
			blocks = append(blocks, pem.EncodeToMemory(&pem.Block{Type: label, Bytes: der})...)
		}
		if blocks == nil {
			t.problemf("%s, or its file, has no %s in PEM, which begins with -----BEGIN", name, strings.ToLower(kind))
		}
		t.set(key, string(blocks))
	}
}

// shellQuoted is one word for a POSIX shell. A control character would not stay text in a terminal.
func shellQuoted(word string) string {
	if strings.ContainsFunc(word, func(r rune) bool { return r < ' ' || r >= 0x7f && r < 0xa0 }) {
		return "FILE"
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}
