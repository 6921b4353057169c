package api

import (
	"net/http"
	"slices"

	"github.com/millstream-io/millstream/proto/record"
)

func (c call) listApps() error {
	return c.JSON(http.StatusOK, map[string]any{"apps": listed(c.Port.ListApps(c.Who))})
}

func (c call) showApp() error {
	d, err := c.Port.DescribeApp(c.Context(), c.Who, c.PathValue("app"), c.Flag("rows"))
	if err != nil {
		return err
	}
	d.Subs, d.Stores, d.Tasks = listed(slices.Clone(d.Subs)), listed(d.Stores), listed(slices.Clone(d.Tasks))
	for i := range d.Subs {
		s := &d.Subs[i]
		s.Inputs, s.Outputs, s.Stores = listed(s.Inputs), listed(s.Outputs), listed(s.Stores)
	}
	for i := range d.Tasks {
		d.Tasks[i].Inputs = listed(d.Tasks[i].Inputs)
	}
	return c.JSON(http.StatusOK, d)
}

func (c call) pauseApp(paused bool) error {
	if err := c.Port.PauseApp(c.Context(), c.Who, c.PathValue("app"), paused); err != nil {
		return err
	}
	return c.Done()
}

func (c call) resetApp() error {
	var body struct {
		Execute bool `json:"execute"`
	}
	if err := c.Decode(&body, `{"execute":true}`); err != nil {
		return err
	}
	r, err := c.Port.ResetApp(c.Context(), c.Who, c.PathValue("app"), body.Execute)
	if err != nil {
		return err
	}
	r.Topics, r.States, r.Offsets = listed(r.Topics), listed(r.States), listed(r.Offsets)
	return c.JSON(http.StatusOK, r)
}

func (c call) skipRecord() error {
	const example = `{"topic":"orders","partition":0,"offset":17,"execute":true}`
	var body struct {
		Topic     string            `json:"topic"`
		Partition *record.Partition `json:"partition"`
		Offset    *record.Offset    `json:"offset"`
		Execute   bool              `json:"execute"`
	}
	if err := c.Decode(&body, example); err != nil {
		return err
	}
	if body.Topic == "" || body.Partition == nil || body.Offset == nil || *body.Offset < 0 {
		return invalid("the body must name a record by its topic, partition and offset").WithHint("%s", example)
	}
	s, err := c.Port.SkipRecord(c.Context(), c.Who, c.PathValue("app"), body.Topic, *body.Partition, *body.Offset, body.Execute)
	if err != nil {
		return err
	}
	return c.JSON(http.StatusOK, s)
}

func (c call) forgetJob() error {
	if err := c.Port.ForgetJob(c.Context(), c.Who, c.PathValue("app")); err != nil {
		return err
	}
	return c.Done()
}
