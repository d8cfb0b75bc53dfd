/** A view of a large picture that can be scrolled, dragged and zoomed. */

import type { ComponentChildren } from "preact";
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import { Icon, type IconName } from "../components/icons";
import type { Box } from "./routing";

const MARGIN = 28;
const ZOOM = { least: 0.1, legible: 0.5, most: 2, step: 1.25, perPixel: 0.004 };

/**
 * It opens with the whole picture, unless that would be illegible: then it fits the width. The view keeps `focus` visible
 * until the user scrolls it out of sight.
 */
export function Viewport(props: { width: number; height: number; focus?: Box; children: ComponentChildren }) {
  const { focus } = props;
  const [width, height] = [props.width + 2 * MARGIN, props.height + 2 * MARGIN];
  const view = useRef<HTMLDivElement>(null);
  const [zoom, setZoom] = useState(1);
  const [isFollowing, follow] = useState(true);
  /** The point of the picture that must stay at a point of the view during a zoom. */
  const anchor = useRef<{ x: number; y: number; viewX: number; viewY: number }>(undefined);

  const fitting = () => Math.min(1, view.current!.offsetWidth / width, view.current!.offsetHeight / height);
  const zoomTo = (wanted: number, viewX = view.current!.clientWidth / 2, viewY = view.current!.clientHeight / 2) => {
    const { scrollLeft, scrollTop, clientWidth } = view.current!;
    const indent = Math.max(0, (clientWidth - width * zoom) / 2);
    anchor.current = { x: (scrollLeft + viewX - indent) / zoom, y: (scrollTop + viewY) / zoom, viewX, viewY };
    setZoom(Math.min(ZOOM.most, Math.max(Math.min(ZOOM.least, fitting()), wanted)));
  };
  /** How far the view must scroll to have the top of `focus` in its middle. */
  const offset = ({ x, y, width }: Box) => {
    const { scrollLeft, scrollTop, clientWidth, clientHeight } = view.current!;
    return {
      left: (MARGIN + x + width / 2) * zoom - clientWidth / 2 - scrollLeft,
      top: (2 * MARGIN + y) * zoom - clientHeight / 2 - scrollTop,
    };
  };
  const isVisible = (box: Box) => {
    const { clientWidth, clientHeight, scrollWidth } = view.current!;
    const { left, top } = offset(box);
    return Math.abs(top) < clientHeight / 2 && (scrollWidth <= clientWidth || Math.abs(left) < clientWidth / 2);
  };

  useLayoutEffect(() => {
    const [whole, wide] = [fitting(), Math.min(1, view.current!.clientWidth / width)];
    setZoom(whole >= ZOOM.legible ? whole : Math.max(ZOOM.legible, wide));
  }, [width, height]);
  useLayoutEffect(() => {
    const kept = anchor.current;
    anchor.current = undefined;
    if (kept) view.current!.scrollTo(kept.x * zoom - kept.viewX, kept.y * zoom - kept.viewY);
    if (focus && isFollowing && !(kept && isVisible(focus))) view.current!.scrollBy(offset(focus));
    if (!focus && !kept) view.current!.scrollLeft = (width * zoom - view.current!.clientWidth) / 2;
  }, [zoom, focus, isFollowing]);
  useEffect(() => {
    const element = view.current!;
    const onWheel = (event: WheelEvent) => {
      if (!event.ctrlKey && !event.metaKey) return;
      event.preventDefault();
      follow(false);
      const { left, top } = element.getBoundingClientRect();
      zoomTo(zoom * Math.exp(-event.deltaY * ZOOM.perPixel), event.clientX - left, event.clientY - top);
    };
    // Only a listener that is not passive can keep the browser from zooming the whole page.
    element.addEventListener("wheel", onWheel, { passive: false });
    return () => element.removeEventListener("wheel", onWheel);
  });

  const onPointerDown = (event: PointerEvent) => {
    const target = event.target as Element;
    if (event.pointerType === "mouse" && !target.closest("button, a")) target.setPointerCapture(event.pointerId);
  };
  const onPointerMove = (event: PointerEvent) => {
    if (event.pointerType === "mouse" && (event.target as Element).hasPointerCapture(event.pointerId))
      view.current!.scrollBy(-event.movementX, -event.movementY);
  };
  return (
    <div class="viewport">
      <div
        ref={view}
        class="view"
        onScroll={() => focus && !isVisible(focus) && follow(false)}
        onPointerDown={onPointerDown}
        onPointerMove={onPointerMove}
      >
        <div
          class="canvas"
          style={{ width: `${Math.floor(width * zoom)}px`, height: `${Math.floor(height * zoom)}px` }}
        >
          <div style={{ transform: `scale(${zoom}) translate(${MARGIN}px, ${MARGIN}px)` }}>{props.children}</div>
        </div>
      </div>
      <div class="tools" role="group" aria-label="View">
        <Tool icon="minus" name="Zoom out" act={() => zoomTo(zoom / ZOOM.step)} />
        <output aria-label="Zoom">{Math.round(zoom * 100)}%</output>
        <Tool icon="plus" name="Zoom in" act={() => zoomTo(zoom * ZOOM.step)} />
        <Tool icon="fit" name="Show everything" act={() => zoomTo(fitting())} />
        {focus && (
          <Tool icon="target" name="Follow the current step" isOn={isFollowing} act={() => follow(!isFollowing)} />
        )}
      </div>
    </div>
  );
}

function Tool(props: { icon: IconName; name: string; isOn?: boolean; act: () => void }) {
  return (
    <button aria-label={props.name} title={props.name} aria-pressed={props.isOn} onClick={props.act}>
      <Icon name={props.icon} />
    </button>
  );
}
