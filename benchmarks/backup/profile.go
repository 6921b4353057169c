package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
)

const profileSeconds = 3

// profile writes a CPU profile of the node during further backups, which are not timed.
func (n *node) profile(ctx context.Context, name string) {
	n.check(os.MkdirAll(n.profiles, 0o750))
	saved := make(chan error, 1)
	go func() { saved <- n.saveProfile(filepath.Join(n.profiles, strings.ReplaceAll(name, "/", "-")+".pprof")) }()
	for len(saved) == 0 {
		create, _ := n.create(ctx)
		n.run(create)
	}
	n.check(<-saved)
}

func (n *node) saveProfile(path string) error {
	r, err := http.Get(fmt.Sprintf("http://%s/debug/pprof/profile?seconds=%d", n.HTTP, profileSeconds))
	if err != nil {
		return err
	}
	defer func() { _ = r.Body.Close() }()
	profile, err := io.ReadAll(r.Body)
	if err != nil {
		return err
	}
	if r.StatusCode != http.StatusOK {
		return fmt.Errorf("get a profile: %s: %s", r.Status, profile)
	}
	return os.WriteFile(path, profile, 0o600)
}
