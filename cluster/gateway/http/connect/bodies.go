package connect

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/gateway/http/internal/confluent"
	"github.com/millstream-io/millstream/cluster/worker/report"
)

// Examples of valid bodies, for error messages.
const (
	likeSettings = `{"connector.class":"generator","topic":"numbers"}`
	likeCreation = `{"name":"numbers","config":` + likeSettings + `}`
	likeOffsets  = `{"offsets":[{"partition":{"kafka_topic":"t","kafka_partition":0},"offset":{"kafka_offset":10}}]}`
)

// rawSettings are settings as they were sent.
type rawSettings map[string]json.RawMessage

// texts converts the settings to strings. Numbers and booleans stay as they are written, as in Kafka Connect. null is nil.
func (raw rawSettings) texts(like string) (map[string]*string, error) {
	if raw == nil {
		return nil, confluent.Unreadable(errors.New("it has no settings"), like)
	}
	all := make(map[string]*string, len(raw))
	for _, key := range slices.Sorted(maps.Keys(raw)) {
		var v *string
		switch raw[key][0] {
		case '{', '[':
			err := fmt.Errorf("the setting %.80q is not a string, number or boolean (a list is one string with commas)", key)
			return nil, confluent.Unreadable(err, like)
		case '"', 'n':
			if err := confluent.Decode(raw[key], &v, like); err != nil {
				return nil, err
			}
		default:
			v = new(string(raw[key]))
		}
		all[key] = v
	}
	return all, nil
}

// set leaves out the settings that are null.
func set(all map[string]*string, err error) (map[string]string, error) {
	config := make(map[string]string, len(all))
	for key, v := range all {
		if v != nil {
			config[key] = *v
		}
	}
	return config, err
}

func (c *call) changes() (map[string]*string, error) {
	var raw rawSettings
	if err := c.ReadJSON(&raw, likeSettings); err != nil {
		return nil, err
	}
	return raw.texts(likeSettings)
}

func (c *call) settings() (map[string]string, error) { return set(c.changes()) }

func (c *call) creation() (report.Create, error) {
	var body struct {
		Name         string
		Config       rawSettings
		InitialState string `json:"initial_state"`
	}
	if err := c.ReadJSON(&body, likeCreation); err != nil {
		return report.Create{}, err
	}
	config, err := set(body.Config.texts(likeCreation))
	state := report.State(strings.ToUpper(body.InitialState))
	return report.Create{Name: strings.TrimSpace(body.Name), Config: config, InitialState: state}, err
}

// offsetsBody reads a body of offsets. Numbers stay as they are written: an offset may have more digits than a float.
func (c *call) offsetsBody() (o report.Offsets, err error) {
	var raw json.RawMessage
	if err := c.ReadJSON(&raw, likeOffsets); err != nil {
		return o, err
	}
	d := json.NewDecoder(bytes.NewReader(raw))
	d.UseNumber()
	if d.Decode(&o) != nil || len(o.Offsets) == 0 {
		return o, confluent.Unreadable(errors.New("it has no list of offsets"), likeOffsets)
	}
	return o, nil
}
