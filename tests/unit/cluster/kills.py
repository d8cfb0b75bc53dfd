"""Kills the process at a chosen call, for the programs that crash tests run."""

import os
import signal


def die(*_, **__):
    os.kill(os.getpid(), signal.SIGKILL)


def before(owner, name):
    setattr(owner, name, die)


def after(owner, name, when=lambda: True):
    real = getattr(owner, name)

    def wrapped(*arguments, **options):
        result = real(*arguments, **options)
        if when():
            die()
        return result

    setattr(owner, name, wrapped)
