package service

import (
	"path/filepath"
	"regexp"
	"strings"

	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/proto/fault"
)

// subfolders is what a request may add to a configured location. It has no escape, query or dot folder that a store could resolve.
var subfolders = regexp.MustCompile(`^(/[A-Za-z0-9_][A-Za-z0-9_.=-]*)*$`)

const maxSubfolderBytes = 200

// Permit returns the location to use for one that a client has named. It is built from the node's settings, so a request can
// choose neither a path nor an endpoint. Error: fault.PolicyViolation.
func (s *Service) Permit(requested string) (string, error) {
	if requested == "" {
		return s.Config.URL, nil
	}
	path, query := splitLocation(requested)
	for _, allowed := range append([]string{s.Config.URL}, s.Config.Allowed...) {
		root, rootQuery := splitLocation(allowed)
		below, ok := strings.CutPrefix(path, root)
		switch {
		case allowed == "" || !ok || len(below) > maxSubfolderBytes || !subfolders.MatchString(below) || query != "" && query != rootQuery:
		case below == "":
			return allowed, nil
		default:
			return strings.TrimRight(strings.TrimSuffix(allowed, rootQuery), "/") + below + rootQuery, nil
		}
	}
	return "", fault.New(fault.PolicyViolation, "the node's settings do not allow this location for backups").
		WithHint("start the nodes with it, or a folder above it, in --backup-url or --backup-allowed")
}

// splitLocation returns a location without its query in a form that can be compared, and the query with its question mark.
func splitLocation(location string) (path, query string) {
	path = strings.TrimPrefix(location, "file://")
	if !strings.Contains(path, "://") {
		if absolute, err := filepath.Abs(path); err == nil {
			path = filepath.ToSlash(absolute)
		}
	} else if at := strings.IndexByte(path, '?'); at >= 0 {
		path, query = path[:at], path[at:]
	}
	return strings.TrimRight(path, "/"), query
}

func (s *Service) check(url string, rate int64) error {
	switch {
	case url == "":
		return fault.New(fault.InvalidRequest, "the node has no location for backups").WithHint("start the nodes with --backup-url")
	case rate < 0:
		return fault.New(fault.InvalidRequest, "the rate %d is negative", rate)
	}
	return meta.KnowObjectStorage(s.Cluster.Table())
}
