"""Classifies host names and addresses."""

from ipaddress import ip_address


def is_loopback(host: str) -> bool:
    """Whether the host, without brackets, is written as a loopback address. No name is looked up."""
    try:
        return ip_address(host).is_loopback
    except ValueError:
        return host == "localhost"
