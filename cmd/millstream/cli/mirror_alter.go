package cli

import (
	"context"
	"fmt"
	"net/http"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster/client/connectors"
	"github.com/millstream-io/millstream/cluster/worker/report"
)

// selectionKeys are the settings that choose what a mirror copies.
var selectionKeys = []string{keyListed, "source.topics.regex", keyExclude, "groups.regex", keyExcludeGroups}

func (s *shell) mirrorAlter(c *urfave.Context) error {
	name, words, err := mirrorWords(c)
	if err != nil {
		return err
	}
	changes, err := s.mirrorSettings(c, words)
	if err != nil {
		return err
	}
	if len(changes) == 0 {
		return usage("there is nothing to change").hint("an option such as --rate 50MiB, or KEY=VALUE")
	}
	what := fmt.Sprintf("mirror %q was not changed", name)
	if _, err := s.existingMirror(c, what, name); err != nil {
		return err
	}
	var was report.Info
	if err := s.callConnect(c, what, func(ctx context.Context, cl *connectors.Client) (err error) {
		was, err = cl.Get(ctx, name)
		return err
	}); err != nil {
		return err
	}
	if err := s.extendExclusion(c, what, was.Config, changes); err != nil {
		return err
	}
	return s.callMirrors(c, what, func(ctx context.Context, w way) error {
		var info report.Info
		if err := w.sendJSON(ctx, http.MethodPatch, "/connectors"+nameInPath(name)+"/config", changes, &info); err != nil {
			return err
		}
		s.noteSettings(append(info.Warnings, replacedSelections(c, was.Config, info.Config)...), info.Notes)
		fmt.Fprintln(s.Stdout, "changed mirror", printable(name))
		return nil
	})
}

// replacedSelections returns a warning for each earlier choice of topics or groups that is gone, since a user may have meant to add to it.
func replacedSelections(c *urfave.Context, was, is map[string]string) (warnings []string) {
	for _, key := range selectionKeys {
		extended := isExtended(c, key) && is[key] != ""
		if was[key] != "" && was[key] != is[key] && !extended {
			warnings = append(warnings, fmt.Sprintf("the earlier %s no longer applies: %s", key, was[key]))
		}
	}
	return warnings
}
