package api

import (
	"cmp"
	"maps"
	"net/http"
	"slices"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/partition/config"
)

// showSettings lists the settings of the group in the path, or the cluster-wide defaults on the route without a group.
func (c call) showSettings() error {
	name, own := c.PathValue("group"), config.SourceGroup
	if name == "" {
		own = config.SourceCluster
	}
	entries, err := broker.DescribeSettings(c.Port, c.Who, name)
	if err != nil {
		return err
	}
	configs := make([]shownConfig, len(entries))
	for i, e := range entries {
		configs[i] = shownConfig{e.Key, e.Value, e.Source != own, e.ReadOnly, e.Doc, e.Note}
	}
	return c.JSON(http.StatusOK, map[string]any{"configs": configs})
}

func (c call) alterSettings() error {
	var body struct {
		Configs map[string]*router.Word `json:"configs"`
	}
	if err := c.Decode(&body, `{"configs":{"KEY":"VALUE","KEY_TO_RESET":null}}`); err != nil {
		return err
	}
	rejected, err := broker.Await(c.Context(), func(done func(error)) {
		broker.AlterSettings(c.Port, c.Who, c.PathValue("group"), configOps(body.Configs), false, c.by(), done)
	})
	if err = cmp.Or(err, rejected); err != nil {
		return err
	}
	return c.Done()
}

// configOps sets the keys with a value, and deletes those with null.
func configOps(settings map[string]*router.Word) (ops []config.Op) {
	for _, key := range slices.Sorted(maps.Keys(settings)) {
		op := config.Op{Key: key, Verb: config.Set, Value: (*string)(settings[key])}
		if op.Value == nil {
			op.Verb = config.Delete
		}
		ops = append(ops, op)
	}
	return ops
}
