package embed

import (
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zapgrpc"
	"google.golang.org/grpc/grpclog"

	"quoin.dev/server/logging"
)

// NewZapLoggerBuilder returns a Config.ZapLoggerBuilder that makes the member use lg. A nil lg disables logging.
func NewZapLoggerBuilder(lg *zap.Logger) func(*Config) error {
	if lg == nil {
		lg = zap.NewNop()
	}
	return func(cfg *Config) error {
		cfg.logger = lg
		return nil
	}
}

// NewZapCoreLoggerBuilder is NewZapLoggerBuilder with the signature that programs written for etcd 3.4 and 3.5 use.
func NewZapCoreLoggerBuilder(lg *zap.Logger, _ zapcore.Core, _ zapcore.WriteSyncer) func(*Config) error {
	return NewZapLoggerBuilder(lg)
}

// GetLogger returns the logger of the member last started with this Config, or a no-op logger if none was started.
func (cfg *Config) GetLogger() *zap.Logger {
	if cfg.logger == nil {
		return zap.NewNop()
	}
	return cfg.logger
}

// SetupGlobalLoggers installs GetLogger's result as the global zap and gRPC logger. StartEtcd does not call it, since a program
// may run several members.
func (cfg *Config) SetupGlobalLoggers() {
	zap.ReplaceGlobals(cfg.GetLogger())
	grpclog.SetLoggerV2(zapgrpc.NewLogger(cfg.GetLogger()))
}

// openLog sets cfg.logger. It returns nil if the program supplies its own logger. Otherwise the caller must close the log.
func (cfg *Config) openLog(o logging.Options) (*logging.Log, error) {
	if cfg.ZapLoggerBuilder != nil {
		cfg.logger = nil
		if err := cfg.ZapLoggerBuilder(cfg); err != nil {
			return nil, err
		}
		cfg.logger = cfg.GetLogger()
		return nil, nil
	}
	log, err := logging.New(o)
	if err != nil {
		return nil, err
	}
	cfg.logger = log.Logger
	return log, nil
}
