//go:build integration && linux

package overload

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/millstream-io/millstream/tests/harness"
)

const sampleEvery = 10 * time.Millisecond

// anonymousBytes is the resident memory of a process that no file backs, or 0 once it has ended. The kernel takes the rest back
// when a cgroup needs room.
func anonymousBytes(pid int) (kB int64) {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	_, after, _ := strings.Cut(string(status), "RssAnon:")
	_, _ = fmt.Sscan(after, &kB)
	return kB << 10
}

// usage is the anonymous memory of a process over some time, in bytes.
type usage struct{ first, peak int64 }

// sample measures a process until ctx ends, and reports each new peak.
func sample(ctx context.Context, pid int, onPeak func(int64)) usage {
	first := anonymousBytes(pid)
	u := usage{first, first}
	for pause(ctx, sampleEvery) {
		if now := anonymousBytes(pid); now > u.peak {
			u.peak = now
			onPeak(now)
		}
	}
	return u
}

func (u usage) within(limit int64) error {
	if u.peak == 0 || u.peak >= limit {
		return fmt.Errorf("the peak of anonymous memory is %d MiB, and the limit %d MiB", u.peak/mib, limit/mib)
	}
	return nil
}

// watchMemory samples every node. The function that it returns stops that, and checks that each is alive and within its limit.
func (s *scene) watchMemory() (check func()) {
	ctx, stop := context.WithCancel(context.Background())
	var running sync.WaitGroup
	usages := make([]usage, len(s.servers))
	for i, server := range s.servers {
		profileAbove := s.limit / 4 * 3
		running.Go(func() {
			usages[i] = sample(ctx, server.Pid(), func(peak int64) {
				if peak > profileAbove {
					profileAbove = peak + s.limit/16
					running.Go(func() { s.saveProfile(server, "heap", fmt.Sprintf("node%d-%dMiB.heap", i+1, peak/mib)) })
				}
			})
		})
	}
	return func() {
		stop()
		running.Wait()
		for i, u := range usages {
			s.Logf("node %d: anonymous memory from %d MiB to a peak of %d MiB, of %d", i+1, u.first/mib, u.peak/mib, s.limit/mib)
			if err := u.within(s.limit); err != nil {
				s.Errorf("node %d: %v", i+1, err)
			}
			if !s.servers[i].Running() {
				s.Errorf("node %d has ended", i+1)
			}
		}
	}
}

// saveProfile keeps a profile of a node for -profiles. A node in trouble may not give one.
func (s *scene) saveProfile(server *harness.Server, profile, file string) {
	if *profilesFlag == "" {
		return
	}
	web := http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := web.Get("http://" + server.HTTP() + "/debug/pprof/" + profile)
	if err != nil {
		return
	}
	defer func() { _ = response.Body.Close() }()
	if content, err := io.ReadAll(response.Body); err == nil {
		s.saveFile(file, content)
	}
}

func (s *scene) saveFile(file string, content []byte) {
	if *profilesFlag == "" {
		return
	}
	if err := os.WriteFile(filepath.Join(*profilesFlag, strings.ReplaceAll(s.Name(), "/", "-")+"-"+file), content, 0o600); err != nil {
		s.Error(err)
	}
}

// pause waits, and reports whether ctx goes on. It paces clients and samples; it never stands in for a fact.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

// Goal: the memory check finds a process over its limit, and one that it could not measure. Method: this process, which holds 64 MiB.
func TestCheckerOfMemory(t *testing.T) {
	held := make([]byte, 64*mib)
	for i := range held {
		held[i] = 1
	}
	ctx, cancel := context.WithTimeout(t.Context(), 5*sampleEvery)
	defer cancel()
	u := sample(ctx, os.Getpid(), func(int64) {})
	runtime.KeepAlive(held)
	if u.within(64*mib) == nil || u.within(u.peak+1) != nil {
		t.Errorf("%+v is judged wrongly", u)
	}
	if sample(ctx, -1, func(int64) {}).within(64*mib) == nil {
		t.Error("a process that does not exist is within its limit")
	}
}
