package statements

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// The session properties. They apply to queries created afterwards.
const (
	offsetReset     = "auto.offset.reset"    // where a query begins
	guarantee       = "processing.guarantee" // whether its results are written in transactions
	maxAhead        = "max.ahead"            // see topology.MaxAhead
	idleAfter       = "idle.after"           // see topology.IdleAfter
	idleInputsAfter = "idle.inputs.after"    // see topology.IdleInputsAfter
	dialectKey      = "dialect"
	partialReplace  = "replace.partial"    // whether a replacement may start from sources that have lost their oldest records
	createWait      = "create.wait"        // whether a statement that starts a query waits for its first complete result
	onWarning       = "read.on.warning"    // whether a SELECT fails instead of warning
	maxStaleness    = "read.max.staleness" // the age of the acknowledged writes that a SELECT may miss
	mirrorResume    = "mirror.resume"      // which queries go on where those of a mirrored cluster have stopped
)

const (
	atLeastOnce = "at_least_once"
	unlimited   = "none"
)

// propertyValues lists the valid values of each property: keywords, and durations from a minimum.
var propertyValues = map[string]struct {
	words []string
	least time.Duration // 0: no duration
}{
	offsetReset:     {words: []string{"earliest", "latest"}},
	guarantee:       {words: []string{"exactly_once", "exactly_once_v2", atLeastOnce}},
	dialectKey:      {words: []string{string(syntax.KSQL), string(syntax.Postgres)}},
	partialReplace:  {words: []string{"true", "false"}},
	createWait:      {words: []string{"true", "false"}},
	onWarning:       {words: []string{"warn", "error"}},
	mirrorResume:    {words: []string{resumeAuto, resumeAll, resumeNone}},
	maxStaleness:    {[]string{unlimited, "0"}, time.Millisecond},
	maxAhead:        {[]string{unlimited}, time.Millisecond},
	idleAfter:       {[]string{unlimited}, time.Second},
	idleInputsAfter: {nil, time.Millisecond},
}

// propertyKey normalizes the key of a property.
func propertyKey(key string) (string, error) {
	// ksqlDB clients send the key with the Kafka Streams prefix.
	kept, known := strings.TrimPrefix(strings.ToLower(key), "ksql.streams."), slices.Sorted(maps.Keys(propertyValues))
	if !slices.Contains(known, kept) {
		return "", fault.New(fault.InvalidRequest, "there is no property %.100q%s", key,
			cmp.Or(syntax.DidYouMean(key, known), "; there are "+strings.Join(known, ", ")))
	}
	return kept, nil
}

// dialectOf returns the dialect that properties select, or else the given one.
func dialectOf(otherwise syntax.Dialect, properties map[string]string) syntax.Dialect {
	return cmp.Or(syntax.Dialect(strings.ToLower(properties[dialectKey])), otherwise, syntax.KSQL)
}

// ignored returns a note for a property of ksqlDB that has no counterpart here, and "" for any other.
func ignored(key string) string {
	lower := strings.ToLower(key)
	if _, known := propertyValues[strings.TrimPrefix(lower, "ksql.streams.")]; known || !strings.HasPrefix(lower, "ksql.") {
		return ""
	}
	return fmt.Sprintf("the property %.100q has no effect here", key)
}

// maxPropertyBytes bounds a value, which a connection keeps. A duration could be padded to any length.
const maxPropertyBytes = 256

// property validates and normalizes a key and its value.
func property(key, value string) (string, string, error) {
	key, err := propertyKey(key)
	if err != nil {
		return "", "", err
	}
	if len(value) > maxPropertyBytes {
		return "", "", fault.New(fault.InvalidRequest, "the value of %s has more than %d bytes", key, maxPropertyBytes)
	}
	takes, lower := propertyValues[key], strings.ToLower(value)
	if d, ok := syntax.ParseDuration(lower); slices.Contains(takes.words, lower) || ok && takes.least > 0 && d >= takes.least {
		return key, lower, nil
	}
	if key == mirrorResume && appNumber(lower) > 0 {
		return key, lower, nil
	}
	var forms []string
	for _, word := range takes.words {
		forms = append(forms, syntax.QuoteString(word))
	}
	if key == mirrorResume {
		forms = append(forms, "the group of a query, such as 'sql-orders-1'")
	}
	if takes.least > 0 {
		forms = append(forms, fmt.Sprintf("a duration from %v on, such as '5 minutes'", takes.least))
	}
	return "", "", fault.New(fault.InvalidRequest, "%s is %s, not %.100q", key, strings.Join(forms, " or "), value)
}

// checked validates and normalizes the properties of a request.
func checked(properties map[string]string) (kept map[string]string, notes []string, _ error) {
	kept = map[string]string{}
	for _, key := range slices.Sorted(maps.Keys(properties)) {
		if note := ignored(key); note != "" {
			notes = append(notes, note)
			continue
		}
		key, value, err := property(key, properties[key])
		if err != nil {
			return nil, nil, fmt.Errorf("the properties of the request: %w", err)
		}
		kept[key] = value
	}
	return kept, notes, nil
}

func (b *binder) set(s *syntax.Set) error {
	if note := ignored(s.Key); note != "" {
		b.remark("%s", note)
	} else if key, err := propertyKey(s.Key); err != nil {
		return err
	} else if s.Unset {
		delete(b.properties, key)
		b.say("%s is not set", key)
	} else {
		_, value, err := property(key, s.Value)
		if err != nil {
			return err
		}
		b.properties[key] = value
		b.say("%s is %s", key, value)
	}
	b.step.result.Kind, b.step.result.Properties = Properties, maps.Clone(b.properties)
	return nil
}

// settings holds the properties that affect how a query runs. The zero value is the defaults. It is stored with the query.
type settings struct {
	AtLeastOnce       bool  `json:"at_least_once,omitempty"`
	MaxAheadMs        int64 `json:"max_ahead_ms,omitempty"` // below 0: any distance
	IdleAfterMs       int64 `json:"idle_after_ms,omitempty"`
	IdleInputsAfterMs int64 `json:"idle_inputs_after_ms,omitempty"`
}

func (b *binder) settings() settings {
	if b.rebuilds != nil {
		return b.rebuilds.Settings
	}
	ms := func(key string) int64 {
		d, _ := syntax.ParseDuration(b.properties[key])
		return d.Milliseconds()
	}
	s := settings{b.properties[guarantee] == atLeastOnce, ms(maxAhead), ms(idleAfter), ms(idleInputsAfter)}
	if b.properties[maxAhead] == unlimited {
		s.MaxAheadMs = -1
	}
	return s
}

// options returns o with the settings.
func (s settings) options(o sql.Options) sql.Options {
	o.AtLeastOnce, o.MaxAhead = s.AtLeastOnce, time.Duration(s.MaxAheadMs)*time.Millisecond
	o.IdleAfter, o.IdleInputsAfter = time.Duration(s.IdleAfterMs)*time.Millisecond, time.Duration(s.IdleInputsAfterMs)*time.Millisecond
	return o
}
