package cli

// This file has what `server --secure` provides for clients: configuration files for Kafka clients, and commands to try.

import (
	"cmp"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"strings"
	"unicode/utf16"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/partition/permit"
)

const clientHead = "# Authenticates as admin. Each start with --secure writes this file anew: copy it to change it.\n"

// writeClients writes the settings of Kafka's tools and of librdkafka for the Kafka listener at addr.
func (d *secured) writeClients(addr string, own cluster.TLS) error {
	protocol := "SASL_SSL"
	if own.Off {
		protocol = "SASL_PLAINTEXT"
	}
	both := fmt.Sprintf("%sbootstrap.servers=%s\nsecurity.protocol=%s\nsasl.mechanism=SCRAM-SHA-512\n", clientHead, addr, protocol)
	quoted := strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(d.password)
	java := both + "sasl.jaas.config=" + javaValue(
		`org.apache.kafka.common.security.scram.ScramLoginModule required username="`+adminUser+`" password="`+quoted+`";`) + "\n"
	kcat := both + fmt.Sprintf("sasl.username=%s\nsasl.password=%s\n", adminUser, d.password)
	if d.signs(own) {
		ca, err := readText(d.path(caFile))
		if err != nil {
			return err
		}
		lines := strings.ReplaceAll(strings.TrimSpace(string(blocksOf(ca, "CERTIFICATE"))), "\n", " \\\n  ")
		java += "ssl.truststore.type=PEM\nssl.truststore.certificates=" + lines + "\n" // so the file works on any machine
		kcat += "ssl.ca.location=" + d.path(caFile) + "\n"
	}
	return cmp.Or(d.write(javaFile, []byte(java)), d.write(kcatFile, []byte(kcat)))
}

// signs reports whether a listener with these TLS settings of its own presents the directory's certificate.
func (d *secured) signs(own cluster.TLS) bool { return d.hosts != nil && own.Cert == "" && !own.Off }

// javaValue escapes a value for a properties file, which Java reads as Latin-1.
func javaValue(v string) string {
	var b strings.Builder
	for _, unit := range utf16.Encode([]rune(v)) {
		switch {
		case unit == '\\':
			b.WriteString(`\\`)
		case unit < ' ' || unit > '~':
			fmt.Fprintf(&b, `\u%04x`, unit)
		default:
			b.WriteByte(byte(unit))
		}
	}
	return b.String()
}

// welcome writes the client files and prints how to connect. The password is shown once, and only on a terminal, since any other
// output of a server ends up in a log.
func (s *shell) welcome(out io.Writer, d *secured, m *cluster.Member, sec cluster.Security) {
	say := func(format string, args ...any) { fmt.Fprintf(out, format+"\n", args...) }
	say("Millstream requires authentication. Its files are in %s", d.dir)
	switch {
	case d.fresh && isTerminal(out):
		say("  %-18s the password of admin, shown this once: %s", adminFile, d.password)
	case d.ownAdmin:
		say("  %-18s the password of admin", adminFile)
	}
	if d.hosts != nil {
		say("  %-18s the CA certificate that clients have to trust", caFile)
	}
	kafka := fromHere(m.KafkaAddr())
	if kafka != "" {
		if err := d.writeClients(kafka, sec.KafkaTLS); err != nil {
			say("  the files for Kafka clients cannot be written: %v", err)
			kafka = ""
		} else {
			say("  %-18s for Kafka's tools, as admin\n  %-18s for kcat and librdkafka, as admin", javaFile, kcatFile)
		}
	}
	say("Try in another terminal:")
	if m.GRPCAddr() != "" {
		program := programName(s.Args[0])
		say("  %s context add secure --use --replace %s", program, d.contextOptions(m, sec))
		say("  %s user add alice\n  %[1]s acl allow alice producer topic orders", program)
	}
	if kafka != "" {
		say("  kcat -F %s -L", shellWord(d.path(kcatFile)))
		say("  kafka-topics.sh --bootstrap-server %s --command-config %s --list", kafka, shellWord(d.path(javaFile)))
	}
}

// contextOptions returns the flags of `context add` that connect to the node as admin.
func (d *secured) contextOptions(m *cluster.Member, sec cluster.Security) string {
	var words []string
	for _, door := range []struct {
		flag, addr string
		own        cluster.TLS
	}{
		{"--grpc", m.GRPCAddr(), sec.GRPCTLS}, {"--kafka", m.KafkaAddr(), sec.KafkaTLS},
		{"--nats", m.NATSAddr(), sec.NATSTLS}, {"--http", m.HTTPAddr(), sec.HTTPTLS},
	} {
		if door.addr != "" && door.own.Off == sec.GRPCTLS.Off { // a context uses TLS on all listeners, or on none
			words = append(words, door.flag, shellWord(fromHere(door.addr)))
		}
	}
	words = append(words, "\\\n     ")
	if d.signs(sec.GRPCTLS) {
		words = append(words, "--tls-ca", shellWord(d.path(caFile)))
	} else if !sec.GRPCTLS.Off {
		words = append(words, "--tls")
	}
	words = append(words, "--user", adminUser)
	if d.ownAdmin {
		words = append(words, "--"+passwordFileFlag, shellWord(d.path(adminFile)))
	}
	return strings.Join(words, " ")
}

// fromHere returns the address at which this machine reaches a listener, including one that binds all interfaces.
func fromHere(addr string) string {
	if host, port, err := net.SplitHostPort(addr); err == nil && net.ParseIP(host).IsUnspecified() {
		return net.JoinHostPort("127.0.0.1", port)
	}
	return addr
}

// shellWord is permit.Quoted for a path or an address: the separators of this system need no quotes.
func shellWord(word string) string {
	if slashed := filepath.ToSlash(word); permit.Quoted(slashed) == slashed {
		return word
	}
	return permit.Quoted(word)
}
