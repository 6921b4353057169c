package cli

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/goccy/go-yaml"
	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/proto/spelling"
)

// place is one cluster that commands can talk to: where its doors are. An empty address is not known.
type place struct {
	Kafka string `yaml:"kafka,omitempty" json:"kafka,omitempty"`
	GRPC  string `yaml:"grpc,omitempty" json:"grpc,omitempty"`
	HTTP  string `yaml:"http,omitempty" json:"http,omitempty"`
	NATS  string `yaml:"nats,omitempty" json:"nats,omitempty"`

	Login loginSource `yaml:",inline" json:"-"`
}

// contexts is the user's file of places.
type contexts struct {
	Current  string           `yaml:"current,omitempty"`
	Contexts map[string]place `yaml:"contexts"`
}

// contextVariable names a context for every command, unless --context does.
const contextVariable = "MILLSTREAM_CONTEXT"

func contextFlag() urfave.Flag {
	return &urfave.StringFlag{
		Name: "context", Usage: "talk to the cluster of the context `NAME` (" + contextVariable + "; see millstream context)",
	}
}

// contextsFile is where the contexts are kept; empty where the environment names no home.
func (s *shell) contextsFile() string {
	dir := s.env("XDG_CONFIG_HOME")
	if !filepath.IsAbs(dir) { // the standard says to ignore those
		dir = ""
		if home := s.env("HOME"); home != "" {
			dir = filepath.Join(home, ".config")
		} else if roaming := s.env("APPDATA"); roaming != "" {
			dir = roaming
		}
	}
	if dir == "" {
		return ""
	}
	return filepath.Join(dir, "millstream", "contexts.yaml")
}

// readContexts reads the file. One that is not there has no contexts.
func (s *shell) readContexts() (contexts, error) {
	c := contexts{Contexts: map[string]place{}}
	name := s.contextsFile()
	if name == "" {
		return c, nil
	}
	text, err := readText(name)
	if errors.Is(err, fs.ErrNotExist) {
		return c, nil
	}
	if err != nil {
		return c, fail(exitFailure, "the contexts cannot be read").because("%v", err)
	}
	if err := yaml.UnmarshalWithOptions(text, &c, yaml.Strict()); err != nil {
		return c, usage("%s holds no contexts", name).because("%s", yamlFault(text, err)).
			hint("mend it, or move it away and `millstream context add` them again")
	}
	if c.Contexts == nil {
		c.Contexts = map[string]place{}
	}
	return c, nil
}

// changeContexts reads the file, lets change edit it, and replaces it at once, while other commands that change it wait. Only its owner may
// read it.
func (s *shell) changeContexts(ctx context.Context, change func(*contexts) error) error {
	name := s.contextsFile()
	if name == "" {
		return fail(exitFailure, "there is no place for contexts").
			because("neither XDG_CONFIG_HOME nor HOME is set in the environment").hint("set HOME")
	}
	release, err := lockContexts(ctx, name)
	if errors.Is(err, errLocked) {
		return fail(exitFailure, "the contexts cannot be written").because("%v", err).hint("repeat the command when that one has ended")
	}
	if err != nil {
		return fail(exitFailure, "the contexts cannot be written").because("%v", err)
	}
	defer func() { _ = release() }() // the lock ends with the process anyway
	c, err := s.readContexts()
	if err != nil {
		return err
	}
	if err := change(&c); err != nil {
		return err
	}
	text, err := yaml.Marshal(c)
	if err == nil {
		err = replaceFile(name, text)
	}
	if err != nil {
		return fail(exitFailure, "the contexts cannot be written").because("%v", err)
	}
	return nil
}

// replaceFile writes a file that only its owner may read: whole, or not at all.
func replaceFile(name string, text []byte) error {
	f, err := os.CreateTemp(filepath.Dir(name), "."+filepath.Base(name)+"-")
	if err != nil {
		return err
	}
	_, err = f.Write(text)
	if err = errors.Join(err, f.Sync(), f.Close()); err == nil {
		err = os.Rename(f.Name(), name)
	}
	if err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	return nil
}

// named is the context that commands use, "" where none is: --context, or else MILLSTREAM_CONTEXT, or else
// the current one.
func (s *shell) named(c contexts) string {
	for _, name := range []string{s.context, s.env(contextVariable), c.Current} {
		if name != "" {
			return name
		}
	}
	return ""
}

// door is one way into a member, for the commands that talk to it.
type door struct {
	noun     string
	flag     string
	variable string
	standard string // the address where nobody names one
	of       func(place) string
}

var (
	kafkaDoor = door{"Kafka", "brokers", "MILLSTREAM_BROKERS", defaultBrokers, func(p place) string { return p.Kafka }}
	grpcDoor  = door{"gRPC", "addr", "MILLSTREAM_ADDR", defaultGRPC, func(p place) string { return p.GRPC }}
	httpDoor  = door{"HTTP", "http", "MILLSTREAM_HTTP_LISTEN", defaultHTTP, func(p place) string { return p.HTTP }}
	natsDoor  = door{"NATS", natsFlag, "", defaultNATS, func(p place) string { return p.NATS }}
)

// address is where a door is: the command's own option, or else the context that --context names, or else
// the door's variable, or else the context that is used anyway, or else the standard. A context that does
// not know the door is an error, so that nobody talks to another cluster by accident; and so is a variable that
// names only the Kafka door of one.
func (s *shell) address(option string, d door) (string, error) {
	if option != "" {
		return option, d.check(option)
	}
	if v := s.env(d.variable); v != "" && s.context == "" {
		// The variable of any door may name all interfaces, as that of HTTP does where it is the node's setting too. No certificate
		// has that address.
		if host, port, err := net.SplitHostPort(v); err == nil && net.ParseIP(host).IsUnspecified() {
			return net.JoinHostPort("127.0.0.1", port), nil
		}
		return v, nil
	}
	c, err := s.readContexts()
	if err != nil {
		return "", err
	}
	name := s.named(c)
	if kafka := s.env(kafkaDoor.variable); name == "" && kafka != "" && d.flag == grpcDoor.flag {
		return "", usage("%s names a Kafka listener, %s, and this command speaks gRPC", kafkaDoor.variable, kafka).
			hint("set %s, or --%s ADDRESS", d.variable, d.flag)
	}
	if name == "" {
		return d.standard, nil
	}
	p, ok := c.Contexts[name]
	if !ok {
		return "", noSuchContext(c, name)
	}
	if d.of(p) == "" {
		return "", usage("the context %q has no address of the %s listener", name, d.noun).
			hint("--%s ADDRESS, or: millstream context add %s --replace with it", d.flag, name)
	}
	return d.of(p), nil
}

// noteDoubt tells the user, once, if MILLSTREAM_ADDR selects one cluster while a command that speaks HTTP goes to addr, which may be
// another. It returns that text, or "". Scripts rely on the address, so this is no error.
func (s *shell) noteDoubt(option, addr string, d door) string {
	grpc := s.env(grpcDoor.variable)
	if d.flag != httpDoor.flag || grpc == "" || option != "" || s.context != "" || s.env(d.variable) != "" {
		return ""
	}
	c, _ := s.readContexts() // address has reported its error
	origin, itsGRPC := "the default", []string{defaultGRPC, "localhost:" + portOf(defaultGRPC), "0.0.0.0:" + portOf(defaultGRPC)}
	if name := s.named(c); name != "" {
		origin, itsGRPC = "that of the context "+name, strings.Split(c.Contexts[name].GRPC, ",")
	}
	if slices.ContainsFunc(strings.Split(grpc, ","), func(a string) bool { return slices.Contains(itsGRPC, a) }) {
		return ""
	}
	doubt := fmt.Sprintf("this command speaks HTTP and ignores %s=%s. It uses %s, %s, which may be another cluster: set %s or --%s",
		grpcDoor.variable, grpc, addr, origin, d.variable, d.flag)
	if !s.doubted && !s.completing {
		s.notef("note: %s", printable(doubt))
	}
	s.doubted = true
	return doubt
}

func noSuchContext(c contexts, name string) error {
	names := slices.Sorted(maps.Keys(c.Contexts))
	f := fail(exitNotFound, "there is no context \""+name+"\"").hint("millstream context ls")
	if len(names) > 0 {
		f.because("the contexts are: %s", strings.Join(names, ", "))
	}
	if n := spelling.Close(name, names); n != "" {
		f.hint("%s", n)
	}
	return f
}

// check refuses an option that is no address; an HTTP door is one member's, the others may be those of several.
func (d door) check(option string) error {
	if err := checkAddresses(d.flag, option); err != nil {
		return err
	}
	if d.flag == httpDoor.flag && strings.Contains(option, ",") {
		return usage("--%s takes one address", d.flag).hint("--%s host:port", d.flag)
	}
	return nil
}

// checkAddresses refuses what is no address, or several by commas.
func checkAddresses(flag, value string) error {
	for _, a := range strings.Split(value, ",") {
		if _, port, err := net.SplitHostPort(a); err != nil || port == "" {
			return usage("--%s %q is no address", flag, a).hint("--%s host:port", flag)
		}
	}
	return nil
}
