package api

import "net/http"

func (c call) removeApp() error {
	state := c.query.Get("state")
	if state != "keep" && state != "delete" {
		return invalid("the request does not say what happens to the state").WithHint("state=keep or state=delete")
	}
	deleted, err := c.RemoveApp(c.Context(), c.Who, c.PathValue("app"), state == "delete")
	if err != nil {
		return err
	}
	deleted.Topics, deleted.States, deleted.Offsets = listed(deleted.Topics), listed(deleted.States), listed(deleted.Offsets)
	return c.JSON(http.StatusOK, deleted)
}
