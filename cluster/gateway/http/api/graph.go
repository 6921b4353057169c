package api

import (
	"encoding/json"
	"fmt"
	"net/http"

	"github.com/millstream-io/millstream/cluster/app/drawing"
	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/topology/plan"
)

type shownGraph struct {
	drawing.Drawing
	Overview   *drawing.Overview `json:"overview,omitempty"`
	DeadLetter string            `json:"dead_letter_topic"`
}

func graph(c *router.Call) error {
	name := c.PathValue("app")
	text, err := c.Port.DrawApp(c.Who, name, "json")
	if err != nil {
		return err
	}
	var g plan.GraphJSON
	if err := json.Unmarshal([]byte(text), &g); err != nil {
		return fmt.Errorf("read the plan of application %s: %w", name, err)
	}
	d := drawing.Of(g)
	return c.JSON(http.StatusOK, shownGraph{d, d.Overview(), g.DeadLetter})
}
