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

// Config holds the settings of a connector. The getters expect settings that Settle has accepted, and return the zero value for a
// setting that is not set.
type Config map[string]string

// KeyType is the type of a setting's value.
type KeyType uint8

// The types of settings.
const (
	String   KeyType = iota
	Int              // a non-negative integer
	Bool             // true or false, in any case
	List             // separated by commas
	Duration         // milliseconds, or with a unit: 1500, 1.5s
	Secret           // never displayed
)

// Key describes a setting.
type Key struct {
	Name     string
	Type     KeyType
	Default  string
	Doc      string
	Required bool
	Choices  []string // the allowed values, in lower case; they match in any case
	Min, Max int64    // bounds of an Int, or of a Duration in milliseconds; a Max of 0 means no bound
	Prefix   bool     // Name ends in a dot, and covers all settings with that prefix
}

// Settle validates and normalizes settings. It returns a copy of c with defaults filled in and choices in lower case, and the
// problems found. An empty setting counts as not set. Settings that are not in keys are kept unchecked.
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
		if why := k.invalidReason(v); why != "" {
			problems = append(problems, Problem{k.Name, why})
		}
		settled[k.Name] = v
		if v == "" {
			delete(settled, k.Name)
		}
	}
	return settled, problems
}

// invalidReason describes why v is invalid. It does not quote v, which may come from a secret.
func (k Key) invalidReason(v string) string {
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

// Int returns a setting of type Int.
func (c Config) Int(key string) int {
	n, _ := strconv.Atoi(c[key])
	return n
}

// Bool returns a setting of type Bool.
func (c Config) Bool(key string) bool { return c[key] == "true" }

// Duration returns a setting of type Duration.
func (c Config) Duration(key string) time.Duration {
	d, _ := parseDuration(c[key])
	return d
}

// List returns the items of a setting of type List. It trims spaces and drops empty items.
func (c Config) List(key string) []string {
	var parts []string
	for part := range strings.SplitSeq(c[key], ",") {
		if part = strings.TrimSpace(part); part != "" {
			parts = append(parts, part)
		}
	}
	return parts
}

// Below returns the settings that start with prefix, with the prefix removed.
func (c Config) Below(prefix string) Config {
	below := Config{}
	for key, v := range c {
		if rest, ok := strings.CutPrefix(key, prefix); ok {
			below[rest] = v
		}
	}
	return below
}
