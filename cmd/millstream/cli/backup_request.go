package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"time"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster/client/httpway"
	"github.com/millstream-io/millstream/cluster/gateway/http/backups"
	"github.com/millstream-io/millstream/proto/fault"
)

// backupRequestFlags are the options of the commands that a running cluster carries out.
func backupRequestFlags() []urfave.Flag {
	return []urfave.Flag{
		&urfave.StringFlag{Name: "rate", Usage: "at most `SIZE` per second on each node, such as 50MiB"},
		httpFlag(), contextFlag(), &urfave.DurationFlag{Name: "timeout", Value: 7 * 24 * time.Hour, Usage: "give up after `DURATION`"},
	}
}

// backupRequest returns the location for the nodes, which have another working directory, and the rate.
func backupRequest(c *urfave.Context) (url string, rate int64, err error) {
	if c.NArg() > 1 {
		return "", 0, usage("%s takes one location", c.Command.HelpName).hint("s3://BUCKET/PREFIX, or a folder")
	}
	if c.IsSet("rate") {
		if err := takeRate(&rate, c.String("rate")); err != nil {
			return "", 0, usage("--rate %v", err)
		}
	}
	if url = c.Args().First(); url != "" && !strings.Contains(url, "://") {
		url, err = filepath.Abs(url)
	}
	return url, rate, err
}

// callBackups sends a request to a node, shows its progress, and returns the line with the result.
func (s *shell) callBackups(c *urfave.Context, what, path string, request any, isResult func(backups.Line) bool) (backups.Line, error) {
	var line backups.Line
	body, err := json.Marshal(request)
	if err != nil {
		return line, err
	}
	err = s.callHTTP(c, what, "no node with backups", func(ctx context.Context, w way) error {
		o := httpway.Options{TLS: w.tls, User: w.user, Password: w.password}
		if w.token != "" {
			o.Token = w.tokens(time.Now)
		}
		node := httpway.New(w.addr, "application/json", o)
		defer node.Close()
		response, err := node.SendOnce(ctx, http.MethodPost, path, body)
		if err != nil {
			return err
		}
		defer func() { _ = response.Body.Close() }() // it was only read
		for lines, progress := json.NewDecoder(response.Body), s.backupProgress(); !isResult(line); {
			line = backups.Line{}
			switch err := lines.Decode(&line); {
			case ctx.Err() != nil:
				return ctx.Err()
			case err != nil && response.StatusCode != http.StatusOK:
				return fmt.Errorf("it responds with %s", response.Status)
			case err != nil:
				return fail(exitUnreachable, what).because("the connection to %s broke: %v", w.addr, err).hint("run the command again, at any node")
			case line.Error != nil && response.StatusCode == http.StatusUnauthorized:
				return w.loginRefused(line.Error.Message)
			case line.Error != nil:
				code, _ := fault.CodeOfReason(line.Error.Code)
				return backupFailed(c, what, fault.New(code, "%s", line.Error.Message).WithHint("%s", line.Error.Hint))
			case line.Progress != nil:
				progress(*line.Progress)
			}
		}
		return nil
	})
	return line, err
}
