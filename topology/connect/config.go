package connect

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Config is the settings of a connector. The getters are for settings that Settle has found no problem with, and answer with the
// zero value for one that is not set.
type Config map[string]string

// KeyType is what a setting takes.
type KeyType uint8

// The types of settings.
const (
	String   KeyType = iota
	Int              // a whole number, not negative
	Bool             // true or false, in any case
	List             // separated by commas
	Duration         // milliseconds, or with a unit: 1500, 1.5s
	Secret           // never shown
)

// Key describes a setting.
type Key struct {
	Name     string
	Type     KeyType
	Default  string
	Doc      string
	Required bool
	Choices  []string // all that it takes, in small letters; any case is read
	Min, Max int64    // of an Int, and of a Duration in milliseconds; Max 0: no bound
	Prefix   bool     // Name ends in a dot, and stands for all settings that begin so
}

// Settle returns a copy of c with defaults filled in and choices in small letters, and what is wrong with it. An empty setting counts
// as not set. Settings that keys does not have are kept, and not looked at.
func Settle(keys []Key, c Config) (Config, []Problem) {
	settled := Config{}
	maps.Copy(settled, c)
	var problems []Problem
	for _, k := range keys {
		if k.Prefix {
			continue
		}
		v := c[k.Name]
		if k.Type != Secret && (k.Type != String || k.Choices != nil) {
			v = strings.TrimSpace(v)
		}
		if v == "" {
			v = k.Default
		}
		if k.Choices != nil || k.Type == Bool {
			v = strings.ToLower(v)
		}
		if why := k.refusal(v); why != "" {
			problems = append(problems, Problem{k.Name, why})
		}
		if settled[k.Name] = v; v == "" {
			delete(settled, k.Name)
		}
	}
	return settled, problems
}

// refusal does not show the value, which may have come from a secret.
func (k Key) refusal(v string) string {
	switch {
	case v == "" && k.Required:
		return "is needed: " + k.Doc
	case v == "":
		return ""
	case k.Choices != nil && !slices.Contains(k.Choices, v):
		return "takes one of " + strings.Join(k.Choices, ", ")
	case k.Type == Bool && v != "true" && v != "false":
		return "takes true or false"
	case k.Type == Int:
		n, err := strconv.ParseInt(v, 10, 64)
		if err != nil {
			return "takes a whole number"
		}
		return k.outside(n, "")
	case k.Type == Duration:
		d, ok := parseDuration(v)
		if !ok {
			return "takes milliseconds, or a time with a unit such as 5s"
		}
		return k.outside(d.Milliseconds(), " ms")
	}
	return ""
}

func (k Key) outside(n int64, unit string) string {
	switch {
	case n < k.Min:
		return fmt.Sprintf("takes at least %d%s", k.Min, unit)
	case k.Max > 0 && n > k.Max:
		return fmt.Sprintf("takes at most %d%s", k.Max, unit)
	}
	return ""
}

func parseDuration(v string) (time.Duration, bool) {
	if ms, err := strconv.ParseInt(v, 10, 64); err == nil {
		const most = math.MaxInt64 / int64(time.Millisecond)
		return time.Duration(max(-most, min(ms, most))) * time.Millisecond, true
	}
	d, err := time.ParseDuration(v)
	return d, err == nil
}

// Int reads a setting of that type.
func (c Config) Int(key string) int {
	n, _ := strconv.Atoi(c[key])
	return n
}

// Bool reads a setting of that type.
func (c Config) Bool(key string) bool { return c[key] == "true" }

// Duration reads a setting of that type.
func (c Config) Duration(key string) time.Duration {
	d, _ := parseDuration(c[key])
	return d
}

// List reads a setting of that type, without the spaces around its parts and without empty ones.
func (c Config) List(key string) []string {
	var parts []string
	for part := range strings.SplitSeq(c[key], ",") {
		if part = strings.TrimSpace(part); part != "" {
			parts = append(parts, part)
		}
	}
	return parts
}

// Below has the settings that begin with a prefix, without it.
func (c Config) Below(prefix string) Config {
	below := Config{}
	for key, v := range c {
		if rest, ok := strings.CutPrefix(key, prefix); ok {
			below[rest] = v
		}
	}
	return below
}
