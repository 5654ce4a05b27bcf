package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"
	"go.uber.org/zap"
)

// This file and sockets.go integrate the member with a service manager, through status notifications and socket activation.
//
// It implements sd_notify(3) and sd_listen_fds(3), which other managers also support. Without a manager it does nothing.

// serviceManager is the service manager that started this process, if any.
type serviceManager struct {
	logger *zap.Logger
	// send sends a notification to the manager. watchdog is the watchdog timeout; 0 means disabled.
	send     func(state string) error
	watchdog time.Duration
	present  bool
}

// newServiceManager returns the manager that NOTIFY_SOCKET names. The manager is meant for this process only, not for its children.
func newServiceManager(logger *zap.Logger) *serviceManager {
	socket := os.Getenv("NOTIFY_SOCKET")
	m := &serviceManager{logger: logger, send: func(string) error { return nil }}
	if socket == "" {
		return m
	}
	m.present = true
	m.send = func(state string) error {
		_, err := daemon.SdNotify(false, state)
		return err
	}
	interval, err := daemon.SdWatchdogEnabled(false)
	if err != nil {
		logger.Warn("invalid systemd watchdog settings; not sending watchdog notifications", zap.Error(err))
	}
	m.watchdog = interval
	return m
}

func (m *serviceManager) notify(state string) {
	if err := m.send(state); err != nil {
		m.logger.Warn("failed to notify systemd", zap.String("state", state), zap.Error(err))
	}
}

// Present reports whether there is a manager.
func (m *serviceManager) Present() bool { return m.present }

// Ready notifies the manager that the member serves clients.
func (m *serviceManager) Ready() { m.notify(daemon.SdNotifyReady) }

// Stopping notifies the manager that shutdown has begun.
func (m *serviceManager) Stopping() { m.notify(daemon.SdNotifyStopping) }

// Status sets the line that `systemctl status` shows.
func (m *serviceManager) Status(text string) { m.notify("STATUS=" + text) }

// Starting keeps extending the startup timeout until ctx is done. Replaying a large WAL or reaching a quorum can be slow, and a
// restart would not make it faster. After Stopping, it extends the timeout of the shutdown.
func (m *serviceManager) Starting(ctx context.Context) {
	m.every(ctx, extendInterval, m.Extend)
}

// Extend extends the startup timeout once.
func (m *serviceManager) Extend() {
	m.notify(fmt.Sprintf("EXTEND_TIMEOUT_USEC=%d", (3 * extendInterval).Microseconds()))
}

// extendInterval is how often Starting extends the startup timeout.
const extendInterval = 10 * time.Second

// Watchdog sends keep-alive pings while alive succeeds, until ctx is done. The manager kills and restarts a process that sends
// none within the watchdog timeout. Each call to alive gets a quarter of that timeout.
func (m *serviceManager) Watchdog(ctx context.Context, alive func(ctx context.Context, bound time.Duration) error) {
	if m.watchdog <= 0 {
		return
	}
	m.every(ctx, m.watchdog/4, func() {
		within, cancel := context.WithTimeout(ctx, m.watchdog/4)
		defer cancel()
		switch err := alive(within, m.watchdog); {
		case err == nil:
			m.notify(daemon.SdNotifyWatchdog)
		case ctx.Err() == nil:
			m.logger.Error("member is stalled; the systemd watchdog will restart it unless it recovers", zap.Error(err))
		}
	})
}

// Report polls text and updates the status line when it changes, until ctx is done.
func (m *serviceManager) Report(ctx context.Context, text func() string) {
	var last string
	m.every(ctx, reportInterval, func() {
		if now := text(); now != last {
			last = now
			m.Status(now)
		}
	})
}

// reportInterval is how often Report polls.
const reportInterval = time.Second

// every calls f now and at an interval.
func (m *serviceManager) every(ctx context.Context, interval time.Duration, f func()) {
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	for ctx.Err() == nil {
		f()
		select {
		case <-ctx.Done():
		case <-ticker.C:
		}
	}
}
