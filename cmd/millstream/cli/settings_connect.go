package cli

import (
	"errors"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"unicode"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/cluster/worker/schemaconvert"
	"github.com/millstream-io/millstream/topology/connect"
)

const (
	connectFilesKey = "connect.files"
	connectEnvKey   = "connect.env"
	programsKey     = "connect.programs"
)

// connectSettings control what connectors may access.
var connectSettings = []setting{
	textSetting(connectFilesKey, "folder below which connectors read and write files, created at first use; empty allows none",
		func(c *serverConfig) *string { return &c.connect.files }),
	textSetting("connect.secrets", "folder with the files that ${file:NAME} in the settings of a connector reads",
		func(c *serverConfig) *string { return &c.connect.secrets }),
	{connectEnvKey, "CONNECT_*", "comma-separated patterns of the variables that ${env:NAME} in the settings of a connector may read; " +
		"never the node's own", takeVariables},
	{programsKey, "", "a program that connectors may start, as `NAME=COMMAND`; may be repeated", takePrograms},
	{"connect.max_connectors", fmt.Sprint(worker.DefaultConnectors), "maximum number of connectors in the cluster",
		func(c *serverConfig, v string) error { return takeInt(&c.connect.limits.Connectors, v) }},
	{"connect.max_tasks", fmt.Sprint(worker.DefaultTasks), "maximum number of tasks per connector",
		func(c *serverConfig, v string) error { return takeInt(&c.connect.limits.Tasks, v) }},
}

// devConnect holds the defaults that dev uses instead of a server's.
var devConnect = map[string]string{connectFilesKey: "connect-files", connectEnvKey: "*"}

// programVariables are the environment variables that every program inherits.
var programVariables = []string{"PATH", "HOME", "LANG", "TMPDIR", "PYTHON*", "VIRTUAL_ENV"}

// connectConfig is the parsed connectSettings.
type connectConfig struct {
	files, secrets string
	variables      []string // patterns
	programs       map[string][]string
	limits         worker.Limits
}

func takeVariables(c *serverConfig, v string) error {
	c.connect.variables = strings.FieldsFunc(v, func(r rune) bool { return r == ',' || unicode.IsSpace(r) })
	for _, pattern := range c.connect.variables {
		if _, err := path.Match(pattern, ""); err != nil || strings.Contains(pattern, "=") {
			return errors.New("it takes names of variables, in which * stands for any text")
		}
	}
	return nil
}

var programWord = regexp.MustCompile(`^[\pL\pN_][\pL\pN_.-]*$`)

// takePrograms parses one program per line. Its errors never include a command, which may hold a password.
func takePrograms(c *serverConfig, v string) error {
	c.connect.programs = map[string][]string{}
	for line := range strings.Lines(v) {
		if strings.TrimSpace(line) == "" {
			continue
		}
		name, command, named := strings.Cut(line, "=")
		name = strings.TrimSpace(name)
		words, closed := commandWords(command)
		switch {
		case !named || !programWord.MatchString(name):
			return errors.New("a program is NAME=COMMAND, such as 'detector=python3 detect.py'")
		case c.connect.programs[name] != nil:
			return fmt.Errorf("two programs are called %s", name)
		case !closed:
			return fmt.Errorf("a quote in the command of %s is not closed", name)
		case len(words) == 0 || words[0] == "":
			return fmt.Errorf("the program %s has no command", name)
		}
		c.connect.programs[name] = words
	}
	return nil
}

// commandWords splits at spaces outside of quotes. Nothing else is special, since no shell takes part.
func commandWords(command string) (words []string, closed bool) {
	var quote byte
	inWord := false
	for i := range len(command) {
		b := command[i]
		if quote == 0 && strings.IndexByte(" \t\r\n", b) >= 0 {
			inWord = false
			continue
		}
		if !inWord {
			words, inWord = append(words, ""), true
		}
		switch {
		case quote != 0 && b == quote:
			quote = 0
		case quote == 0 && (b == '"' || b == '\''):
			quote = b
		default:
			words[len(words)-1] += command[i : i+1]
		}
	}
	return words, quote == 0
}

// programLines converts the list or map that a configuration file may have under programsKey to that setting's text. Any other
// value is returned unchanged.
func programLines(v any) any {
	var lines []string
	switch all := v.(type) {
	case []any:
		for _, one := range all {
			lines = append(lines, fmt.Sprint(programLines(one)))
		}
	case map[string]any:
		for _, name := range slices.Sorted(maps.Keys(all)) {
			command, _ := all[name].(string) // another type gives an empty command, which is reported later
			lines = append(lines, name+"="+command)
		}
	default:
		return v
	}
	return strings.Join(lines, "\n")
}

// connectors returns the linked plugins with the access that the settings allow, or nil if the program has linked none.
func (s *shell) connectors(c connectConfig) *worker.Config {
	if s.Connect == nil {
		return nil
	}
	config := *s.Connect
	config.Files, config.Secrets, config.Limits = c.files, c.secrets, c.limits
	if config.Formats == nil {
		config.Formats = schemaconvert.All
	}
	allowed := s.variables(c.variables)
	config.Env = func(name string) (string, bool) {
		v, ok := allowed[name]
		return v, ok
	}
	env := []string{} // nil would inherit this process's whole environment
	for name, v := range s.variables(slices.Concat(programVariables, c.variables)) {
		env = append(env, name+"="+v)
	}
	slices.Sort(env)
	config.Programs = map[string]connect.Program{}
	for name, command := range c.programs {
		config.Programs[name] = connect.Program{Command: command, Env: slices.Clip(env)}
	}
	return &config
}

// variables returns the environment variables that match a pattern. The node's own variables hold its passwords and never match.
func (s *shell) variables(patterns []string) map[string]string {
	found := map[string]string{}
	for _, pair := range s.Environ {
		name, v, _ := strings.Cut(pair, "=")
		fits := func(pattern string) bool {
			ok, _ := path.Match(pattern, name) // takeVariables has validated the pattern
			return ok
		}
		if !strings.HasPrefix(name, "MILLSTREAM_") && slices.ContainsFunc(patterns, fits) {
			found[name] = v
		}
	}
	return found
}

func devConnectFlags() (flags []urfave.Flag) {
	for _, k := range connectSettings {
		if v, ok := devConnect[k.key]; ok {
			k.value = v
		}
		flags = append(flags, k.option())
	}
	return flags
}

// devConnectSettings reads the flags of dev, and returns them both as strings by key and parsed.
func devConnectSettings(c *urfave.Context) (map[string]string, connectConfig, error) {
	given, config := map[string]string{}, &serverConfig{}
	for _, k := range connectSettings {
		given[k.key] = k.optionValue(c)
		if k.key == connectEnvKey && c.Bool("insecure") && !c.IsSet(k.flag()) {
			given[k.key] = k.value // anybody on the network can create a connector
		}
		if err := k.take(config, given[k.key]); err != nil {
			return nil, connectConfig{}, usage("--%s does not hold", k.flag()).because("%v", err)
		}
	}
	return given, config.connect, nil
}

// noteConnectFiles prints one line of dev's start-up message, aligned by label.
func (s *shell) noteConnectFiles(label, folder string) {
	if s.Connect != nil && folder != "" {
		s.notef("  %s%s (what connectors may read and write; created at first use)", label, printable(folder))
	}
}
