package api

import (
	"net/http"
	"slices"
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
