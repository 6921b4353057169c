package login

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/hex"
	"errors"
	"math/rand/v2"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/gateway/listener"
	"github.com/millstream-io/millstream/proto/fault"
)

// Goal: a subject is written as Kafka has it. Method: subjects in DER, beside what Java 17 prints for them.
func TestSubjectsAsInJava(t *testing.T) {
	t.Parallel()
	for der, want := range map[string]string{
		"3031310a300806035504030c0161310a3008060355040b0c0162310a3008060355040a0c0163310b3009060355040613024445": `C=DE,O=c,OU=b,CN=a`,
		"304531133011060a0992268993f22c6401191603636f6d3111300f060a0992268993f22c640119160178" +
			"311b300806035504030c016e300f060a0992268993f22c6401010c0175": `CN=n+UID=u,DC=x,DC=com`,
		"302d3112301006092a864886f70d0109011603614062310a30080603550405130137" +
			"310b300906035504030c02c3a9": `CN=é,2.5.4.5=#130137,1.2.840.113549.1.9.1=#1603614062`,
		"3040311a301806035504030c1120612c623d6323642b2265223c3e3b5c20310a300806035504090c0173" +
			"310a300806035504070c016c310a300806035504080c0174": `ST=t,L=l,STREET=s,CN=\ a\,b\=c\#d\+\"e\"\<\>\;\\\ `,
	} {
		if got := subjectOf(&x509.Certificate{RawSubject: sure(hex.DecodeString(der))}); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

// showing is a client whose certificate TLS has verified. Its issuer ends first.
func showing(commonName string, issuerEnds time.Time) listener.Origin {
	subject := pkix.Name{CommonName: commonName, OrganizationalUnit: []string{"Services"}}
	leaf := &x509.Certificate{
		RawSubject: sure(asn1.Marshal(subject.ToRDNSequence())), NotAfter: issuerEnds.Add(time.Hour),
		DNSNames: []string{"a.other", "orders.shop"}, EmailAddresses: []string{"Ann@shop"},
		URIs: []*url.URL{sure(url.Parse("spiffe://shop/pay"))},
	}
	chains := [][]*x509.Certificate{{leaf, {NotAfter: issuerEnds}}}
	return listener.Origin{Remote: far.Remote, TLS: &tls.ConnectionState{VerifiedChains: chains}}
}

// Goal: rules name the user as in Kafka. Method: settings, and the name that each makes of one certificate; empty is an error.
func TestCertificateNames(t *testing.T) {
	t.Parallel()
	ends := time.Now().Add(time.Hour)
	for setting, want := range map[string]string{
		``:                                    "CN=Duke,OU=Services",
		`RULE:^CN=(.*?),OU=Services.*$/$1/`:   "Duke",
		`RULE:^CN=(.*?),OU=(.*?)$/$1@$2/L`:    "duke@services",
		`RULE:CN=(\w+),.*/$1x$12/U`:           "DUKEXDUKE2",
		`RULE:CN=(?<n>\w+).*/${n}\/\$1\\/`:    `Duke/$1\`,
		`RULE:CN=Duke/part/, DEFAULT`:         "CN=Duke,OU=Services",
		"RULE:x|CN/a/,\n RULE:.*/b/, DEFAULT": "b",
		`SAN:dns:(\w+)\.shop/$1/`:             "orders",
		`SAN:uri:spiffe:\/\/shop\/(.+)/$1/`:   "pay",
		`SAN:email:(.+)@shop/$1/L`:            "ann",
		`RULE:.*/admin/`:                      "admin",
		`RULE:CN=other.*/x/`:                  "",
		`RULE:.*//, DEFAULT`:                  "",
		`RULE:.*/*/`:                          "",
		`RULE:.*/anonymous/U`:                 "",
	} {
		w := newWorld(t, Options{CertificateNames: SplitCertificateNames(setting), SuperUsers: []string{"pay"}, AdminPassword: marker})
		p, err := w.Certificate(showing("Duke", ends))
		switch {
		case want == "" && errors.Is(err, fault.AuthenticationFailed):
		case err != nil || p.Name != want || p.Super != (want == "pay") || !p.Expires.Equal(ends) || p.Method != "certificate":
			t.Errorf("%s: %+v, %v", setting, p, err)
		}
		w.noted()
	}
}

// Goal: only a certificate that is verified and still valid authenticates. Method: origins that lack one thing each.
func TestCertificateMustHold(t *testing.T) {
	t.Parallel()
	w := newWorld(t, Options{})
	unverified := showing("ann", time.Now().Add(time.Hour))
	unverified.TLS.PeerCertificates, unverified.TLS.VerifiedChains = unverified.TLS.VerifiedChains[0], nil
	for _, o := range []listener.Origin{near, unverified} {
		if p, err := w.Certificate(o); p != nil || err != nil {
			t.Errorf("without one: %v, %v", p, err)
		}
	}
	for _, o := range []listener.Origin{showing("ann", time.Now().Add(-time.Minute)), showing("a\nb", time.Now().Add(time.Hour))} {
		if p, err := w.Certificate(o); p != nil || !errors.Is(err, fault.AuthenticationFailed) {
			t.Errorf("a bad one: %v, %v", p, err)
		}
	}
}

// Goal: an ACL that is mistyped is rejected, not read in some other way. Method: a list, through the splitter.
func TestBadRules(t *testing.T) {
	t.Parallel()
	for _, setting := range []string{
		"default", "DEFAULT/L", "RULE:(.*)/$1", "rule:(.*)/$1/", "RULE:(.*)/$1/LU", "RULE:(.*)/$1/L/U", "RULE:(.*)/$2/", "RULE:(.*)/$/",
		"RULE:(.*)/${n}/", "RULE:a)|(b/x/", "RULE:(?=a).*/x/", "SAN:ip:.*/x/", "SAN:uri:spiffe://a/x/", "DEFAULT, RULE:",
	} {
		if err := ValidateCertificateNames(SplitCertificateNames(setting)); !errors.Is(err, fault.InvalidConfig) {
			t.Errorf("%s: %v", setting, err)
		}
	}
}

// Goal: splitting undoes joining, whatever commas and slashes the ACLs have. Method: seeded rules and separators.
func TestSplitUndoesJoin(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(3, 4))
	one := func(of ...string) string { return of[random.IntN(len(of))] }
	text := func() (s string) {
		for range random.IntN(5) {
			s += one(",", `\/`, `\\`, " ", "a", "DEFAULT", "RULE:")
		}
		return s
	}
	for range 1000 {
		var rules []string
		for range random.IntN(4) {
			rules = append(rules, one("DEFAULT", one("RULE:", "SAN:uri:")+text()+"/"+text()+"/"+one("", "L", "U")))
		}
		setting := strings.Join(rules, one(",", " , ", ",\r\n\t", "\n"))
		if got := SplitCertificateNames(setting); !slices.Equal(got, rules) || ValidateCertificateNames(got) != nil {
			t.Fatalf("%q is split into %q", setting, got)
		}
	}
}
